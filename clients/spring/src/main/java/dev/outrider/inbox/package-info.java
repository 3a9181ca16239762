/** Applies each event or task once, although it may be delivered several times. */
@NullMarked
package dev.outrider.inbox;

import org.jspecify.annotations.NullMarked;
