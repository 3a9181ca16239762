package dev.outrider.task;

import java.io.InterruptedIOException;
import java.net.SocketTimeoutException;
import java.nio.channels.ClosedByInterruptException;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * The result of one attempt. A handler returns it, or throws it in a {@link TaskException}.
 *
 * @param kind what the worker does with the task
 * @param message the result or the error message, which the worker stores
 * @param delay the minimum time until the next attempt, at most 30 days; null for the worker's
 *     retry delay
 * @param cause the exception that ended the attempt, if any
 */
public record TaskOutcome(
    Kind kind, String message, @Nullable Duration delay, @Nullable Throwable cause) {
  private static final Duration MAX_DELAY = Duration.ofDays(30);
  private static final int MAX_CAUSES = 20;

  /** What the worker does with the task. */
  public enum Kind {
    /** The task is done. */
    COMPLETE,
    /** The task runs again, until it has used the worker's {@code max_attempts}. */
    RETRY,
    /** The task runs again, and this attempt does not count. */
    DEFER,
    /** The task is marked FAILED, and waits for an operator. */
    FAIL
  }

  /** Throws {@link IllegalArgumentException} for a delay that the worker would shorten. */
  public TaskOutcome {
    if (delay != null && delay.compareTo(MAX_DELAY) > 0) {
      throw new IllegalArgumentException("the delay exceeds the limit of 30 days");
    }
  }

  /** Completes the task. */
  public static TaskOutcome complete() {
    return complete("");
  }

  /**
   * Completes the task, and stores up to 1,000 characters in its {@code result} column, or up to
   * 1 MiB in a JSON column of an adopted table.
   */
  public static TaskOutcome complete(String result) {
    return new TaskOutcome(Kind.COMPLETE, result, null, null);
  }

  /** Retries the task after the worker's retry delay. */
  public static TaskOutcome retry(String message) {
    return new TaskOutcome(Kind.RETRY, message, null, null);
  }

  /** Retries the task after the given delay or the worker's retry delay, whichever is longer. */
  public static TaskOutcome retry(String message, Duration delay) {
    return new TaskOutcome(Kind.RETRY, message, delay, null);
  }

  /** Runs the task again after a delay of at most 30 days, without using an attempt. */
  public static TaskOutcome defer(String message, Duration delay) {
    return new TaskOutcome(Kind.DEFER, message, delay, null);
  }

  /** Marks the task FAILED without further attempts. */
  public static TaskOutcome fail(String message) {
    return new TaskOutcome(Kind.FAIL, message, null, null);
  }

  public boolean isComplete() {
    return kind == Kind.COMPLETE;
  }

  TaskOutcome causedBy(Throwable exception) {
    return new TaskOutcome(kind, message, delay, exception);
  }

  /**
   * Reports whether an interrupt can explain this outcome. That is so for any exception, because
   * libraries translate an interrupt. An outcome that the handler chose must have it as a cause.
   */
  boolean mayResultFromInterrupt() {
    if (kind == Kind.RETRY && cause != null && !(cause instanceof TaskException)) {
      return true;
    }
    Throwable next = isComplete() ? null : cause;
    for (int i = 0; next != null && i < MAX_CAUSES; i++, next = next.getCause()) {
      if (next instanceof InterruptedException || next instanceof ClosedByInterruptException
          || next instanceof InterruptedIOException && !(next instanceof SocketTimeoutException)) {
        return true;
      }
    }
    return false;
  }
}
