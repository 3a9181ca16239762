/** Runs the Outrider binary as a child process. Applications use the properties, not this API. */
@NullMarked
package dev.outrider.embedded;

import org.jspecify.annotations.NullMarked;
