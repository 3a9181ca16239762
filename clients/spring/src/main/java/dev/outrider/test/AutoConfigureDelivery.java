package dev.outrider.test;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.springframework.context.annotation.Import;

/**
 * Runs Outrider during the tests of a SpringBootTest class, and adds a {@link Delivery} bean. Tasks
 * reach their handlers, and events their listeners. That bean replaces the other destinations.
 */
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
@Documented
@Inherited
@Import(Delivery.class)
public @interface AutoConfigureDelivery {
  /** Returns whether events go to their real destinations, such as a broker in a container. */
  boolean realDestinations() default false;
}
