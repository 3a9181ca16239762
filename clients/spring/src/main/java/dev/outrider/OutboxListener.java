package dev.outrider;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks the method of a bean that receives committed events without a broker, in embedded mode.
 *
 * <p>The methods that share a name are one destination, which gets each key's events in order and
 * at least once. A method takes the decoded payload, an {@link EventContext}, both or neither. It
 * returns nothing or a {@link dev.outrider.task.TaskOutcome}, and an exception retries the event.
 * The method is called through the bean's proxy, so {@code @Transactional} applies.
 */
@Documented
@Target(ElementType.METHOD)
@Retention(RetentionPolicy.RUNTIME)
public @interface OutboxListener {
  /** Where a new listener begins, or the types that a release adds to a listener. */
  enum From {
    /** The method makes no choice. The application does not start if one is required. */
    UNSPECIFIED,
    /** The listener receives all events that are still stored. */
    EARLIEST,
    /** The listener receives only later events. */
    NOW
  }

  /** Returns the listener's name, under which its position is stored, such as "order-view". */
  String value();

  /**
   * Returns the event types of the method. The default is the {@link MessageType} or simple name of
   * the payload class, and for a sealed class also those of its subclasses. A type cannot have
   * the wildcard {@code *}.
   */
  String[] types() default {};

  /**
   * Returns whether the method receives every event for which the listener has no other method.
   * That includes the rows of an adopted table without types.
   */
  boolean allTypes() default false;

  /**
   * Returns where the types of this method begin. A method that adds types to an existing listener
   * must state it. So must one method of a new listener, if there is another destination.
   */
  From from() default From.UNSPECIFIED;

  /**
   * Returns whether the method also runs if the payload has an unknown field and lacks a primitive
   * one. By default, such an attempt fails and is retried, because a renamed field would be zero.
   */
  boolean allowMissingFields() default false;
}
