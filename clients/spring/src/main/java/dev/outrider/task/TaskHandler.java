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
   * Returns the task type. The default is the simple name of the payload class. Without a payload
   * parameter, the method runs the tasks of an adopted table that has no type.
   */
  String value() default "";
}
