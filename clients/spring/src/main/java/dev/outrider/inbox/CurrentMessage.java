package dev.outrider.inbox;

import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Provides the ID of the message that a thread is handling. */
public final class CurrentMessage {
  private static final ThreadLocal<@Nullable CurrentMessage> CURRENT = new ThreadLocal<>();

  private final Supplier<String> id;
  private final Predicate<@Nullable Object> handled;

  private CurrentMessage(Supplier<String> id, Predicate<@Nullable Object> handled) {
    this.id = id;
    this.handled = handled;
  }

  /**
   * Returns the ID of the event or task that this thread's listener or task handler has received.
   * It is the same in each delivery, which {@code @Header("id")} is not on RabbitMQ.
   *
   * @throws IllegalArgumentException if the message has no ID
   * @throws IllegalStateException if this thread is not handling a single message
   */
  public static String eventId() {
    CurrentMessage message = CURRENT.get();
    if (message == null) {
      throw new IllegalStateException("CurrentMessage.eventId was called without a message. It does"
          + " not work on another thread, in a batch, AMQP 1.0, native stream or share group"
          + " listener, or in a container created after startup; in a test, use"
          + " CurrentMessage.run");
    }
    return message.id();
  }

  /** Runs an action as the delivery of an event, so that a test can call a listener directly. */
  public static void run(String eventId, Runnable action) {
    call(eventId, result -> true, () -> {
      action.run();
      return true;
    });
  }

  /**
   * Calls an action as the delivery of an event or task.
   *
   * @param handled decides from a method's return value whether it has handled the message
   */
  public static <T> T call(String id, Predicate<@Nullable Object> handled, Supplier<T> action) {
    CurrentMessage previous = CURRENT.get();
    CURRENT.set(new CurrentMessage(() -> id, handled));
    try {
      return action.get();
    } finally {
      CURRENT.set(previous);
    }
  }

  /** Starts a delivery. The ID is read on demand, because other listeners do not need one. */
  static void begin(Supplier<String> id) {
    CURRENT.set(new CurrentMessage(id, result -> true));
  }

  static void end() {
    CURRENT.remove();
  }

  static @Nullable CurrentMessage get() {
    return CURRENT.get();
  }

  String id() {
    return id.get();
  }

  boolean isHandled(@Nullable Object result) {
    return handled.test(result);
  }
}
