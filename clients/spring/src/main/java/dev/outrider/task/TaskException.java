package dev.outrider.task;

import java.time.Duration;
import java.util.Map;

/** Ends an attempt with a chosen outcome. It is unchecked, so it rolls back a transaction. */
public final class TaskException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private final transient TaskOutcome outcome;

  private TaskException(TaskOutcome outcome) {
    super(outcome.message());
    this.outcome = outcome;
    if (outcome.cause() != null && !(outcome.cause() instanceof WaitHeaders)) {
      initCause(outcome.cause()); // it can be an interrupt
    }
  }

  /**
   * Returns an exception with any outcome, such as {@code
   * TaskOutcome.holdType(message).retryAfter(value)}.
   *
   * @throws IllegalArgumentException if the outcome completes the task, whose work would roll back
   */
  public static TaskException of(TaskOutcome outcome) {
    if (outcome.isComplete()) {
      throw new IllegalArgumentException("an exception cannot complete a task; return the outcome");
    }
    return new TaskException(outcome);
  }

  /** Returns an exception with the outcome {@link TaskOutcome#retry(String, Duration)}. */
  public static TaskException retry(String message, Duration delay) {
    return new TaskException(TaskOutcome.retry(message, delay));
  }

  /** Returns an exception with the outcome {@link TaskOutcome#defer(String, Duration)}. */
  public static TaskException defer(String message, Duration delay) {
    return new TaskException(TaskOutcome.defer(message, delay));
  }

  /** Returns an exception with the outcome {@link TaskOutcome#fail}. */
  public static TaskException fail(String message) {
    return new TaskException(TaskOutcome.fail(message));
  }

  Map<String, String> waitHeaders() {
    return WaitHeaders.of(outcome);
  }

  TaskOutcome outcome() {
    return outcome.causedBy(this);
  }
}
