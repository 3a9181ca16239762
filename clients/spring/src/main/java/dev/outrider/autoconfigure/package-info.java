/** Spring Boot auto-configuration. */
@NullMarked
package dev.outrider.autoconfigure;

import org.jspecify.annotations.NullMarked;
