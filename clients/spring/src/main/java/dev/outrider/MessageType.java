package dev.outrider;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Declares the event or task type of a payload class, for producers and handlers. Without it, the
 * type is the simple name of the class. Subtypes inherit the declaration.
 */
@Documented
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
public @interface MessageType {
  /** Returns the type, such as "users.delete". */
  String value();
}
