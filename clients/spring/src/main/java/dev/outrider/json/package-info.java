/** Converts payloads with Jackson 2 or Jackson 3. */
@NullMarked
package dev.outrider.json;

import org.jspecify.annotations.NullMarked;
