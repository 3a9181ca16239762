package dev.outrider.task;

import java.time.Duration;

/** Ends an attempt with a chosen outcome. It is unchecked, so it rolls back a transaction. */
public final class TaskException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private final transient TaskOutcome outcome;

  private TaskException(TaskOutcome outcome) {
    super(outcome.message());
    this.outcome = outcome;
  }

  /** Returns an exception with the outcome {@link TaskOutcome#retry(String, Duration)}. */
  public static TaskException retry(String message, Duration delay) {
    return new TaskException(TaskOutcome.retry(message, delay));
  }

  /** Returns an exception with the outcome {@link TaskOutcome#defer}. */
  public static TaskException defer(String message, Duration delay) {
    return new TaskException(TaskOutcome.defer(message, delay));
  }

  /** Returns an exception with the outcome {@link TaskOutcome#fail}. */
  public static TaskException fail(String message) {
    return new TaskException(TaskOutcome.fail(message));
  }

  TaskOutcome outcome() {
    return outcome.causedBy(this);
  }
}
