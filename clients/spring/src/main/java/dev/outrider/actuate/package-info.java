/** Reports the state of delivery to Spring Boot Actuator and Micrometer. */
@NullMarked
package dev.outrider.actuate;

import org.jspecify.annotations.NullMarked;
