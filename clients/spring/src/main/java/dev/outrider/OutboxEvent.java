package dev.outrider;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Stores each instance of a class or its subtypes that is published as an application event or a
 * Spring Data domain event. The publishing call runs {@link Outbox#publish}, and throws its
 * exceptions, for example outside a transaction.
 */
@Documented
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
public @interface OutboxEvent {
  /** Returns the aggregate type, such as "order". */
  String aggregateType();

  /** Returns the property or field that has the aggregate ID, such as "orderId" or "order.id". */
  String aggregateId();
}
