/** Test support that needs no relay. */
@NullMarked
package dev.outrider.test;

import org.jspecify.annotations.NullMarked;
