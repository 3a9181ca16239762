package dev.outrider.task;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks the method of a bean that runs the tasks of one type.
 *
 * <p>The method takes the decoded payload, a {@link TaskContext}, both or neither. It returns
 * nothing or a {@link TaskOutcome}. An exception retries the task, unless it is a {@link
 * TaskException}. The method is called through the bean's proxy, so {@code @Transactional} applies.
 */
@Documented
@Target(ElementType.METHOD)
@Retention(RetentionPolicy.RUNTIME)
public @interface TaskHandler {
  /**
   * Returns the task type. The default is the {@link dev.outrider.MessageType} or simple name of
   * the payload class. For a sealed class, the method also runs the types of its subclasses.
   * Without a payload parameter, it runs the tasks of an adopted table that has no type.
   */
  String value() default "";

  /**
   * Returns the cron expression of a recurring task: five fields, or six with seconds first. Each
   * occurrence has the payload {@code {}}. An empty value declares no schedule, and "-" turns it
   * off. This attribute and the next two accept placeholders.
   */
  String cron() default "";

  /** Returns the IANA time zone of {@link #cron}. The default is UTC, not the JVM's zone. */
  String zone() default "";

  /** Returns the interval of a recurring task in whole seconds, such as "5m". Excludes cron. */
  String every() default "";

  /**
   * Returns whether the method also runs if the payload has an unknown field and lacks a primitive
   * one. By default, such an attempt fails and is retried, because a renamed field would be zero.
   */
  boolean allowMissingFields() default false;
}
