/** Writes to the Outrider tables through JDBC. */
@NullMarked
package dev.outrider.jdbc;

import org.jspecify.annotations.NullMarked;
