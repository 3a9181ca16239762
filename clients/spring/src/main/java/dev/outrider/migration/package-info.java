/** Creates and upgrades the Outrider tables at startup, together with Flyway. */
@NullMarked
package dev.outrider.migration;

import org.jspecify.annotations.NullMarked;
