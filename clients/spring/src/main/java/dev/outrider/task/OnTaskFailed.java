package dev.outrider.task;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks the method of a bean that runs after a task of one type has become FAILED, for any cause.
 * The application must also have the {@link TaskHandler} of that type.
 *
 * <p>The method takes the failed task's payload, a {@link TaskFailure} and a {@link TaskContext},
 * each of which is optional. The payload is null if it cannot be decoded. The method runs as a task
 * of the type {@code TYPE.failed}, so it has the outcomes and retries of a task handler.
 */
@Documented
@Target(ElementType.METHOD)
@Retention(RetentionPolicy.RUNTIME)
public @interface OnTaskFailed {
  /** Returns the type of the failed task. The default is that of {@link TaskHandler#value}. */
  String value() default "";
}
