package dev.outrider.inbox;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Skips duplicates in an {@code @OutboxListener}, {@code @KafkaListener}, {@code @RabbitListener},
 * {@code @TaskHandler} or {@code @OnTaskFailed} method, by recording the ID of each event or task
 * in the {@link Inbox}.
 *
 * <p>The method runs in a transaction, or joins that of its {@code @Transactional} annotation. Any
 * exception rolls it back, as does a task outcome other than complete. A message without an ID
 * causes an exception, unless {@link #allowMissingId} is set. Batch listeners, parameters for
 * manual acknowledgment, a missing inbox table, and one name in two consumer groups of a topic or
 * on two queues are refused at startup.
 */
@Documented
@Target(ElementType.METHOD)
@Retention(RetentionPolicy.RUNTIME)
public @interface Idempotent {
  /**
   * Returns the consumer name. Methods that must each handle the same event need different names.
   * After a change of name, redelivered events are handled again.
   */
  String value();

  /**
   * Returns whether to handle a message without an ID, such as one of the publisher that Outrider
   * replaces. The method runs in its transaction, but a duplicate of such a message is not skipped.
   */
  boolean allowMissingId() default false;

  /**
   * Returns whether a method on another RabbitMQ queue has this consumer name on purpose. Only one
   * of them then handles an event that reaches both queues. Each of the methods must set it.
   */
  boolean sharedByQueues() default false;
}
