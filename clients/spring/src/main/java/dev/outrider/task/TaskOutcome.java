package dev.outrider.task;

import java.io.InterruptedIOException;
import java.net.SocketTimeoutException;
import java.nio.channels.ClosedByInterruptException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * The result of one attempt. A handler returns it, or throws it in a {@link TaskException}.
 *
 * @param kind what the worker does with the task
 * @param message the result or the error message, which the worker stores
 * @param delay the minimum time until the next attempt, at most 30 days; null for the worker's
 *     retry delay
 * @param cause the exception that ended the attempt, if any; {@code snooze}, {@code holdType} and
 *     {@code retryAfter} store their settings here
 */
public record TaskOutcome(
    Kind kind, String message, @Nullable Duration delay, @Nullable Throwable cause) {
  private static final Duration MAX_DELAY = Duration.ofDays(30);
  private static final int MAX_CAUSES = 20;
  private static final Pattern HEADER_VALUE = Pattern.compile("[!-~]([ -~]{0,62}[!-~])?");

  /** What the worker does with the task. */
  public enum Kind {
    /** The task is done. */
    COMPLETE,
    /** The task runs again, until it has used the worker's {@code max_attempts}. */
    RETRY,
    /** The task runs again, and this attempt does not count: a deferral, snooze or hold. */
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
   * Completes the task, and stores a result of up to 1 MiB. A result that is too long for its
   * column is stored with {@link dev.outrider.TaskStatus#TRUNCATED_MARK} at its end.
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

  /** Like {@link #defer(String, Duration)}, with the worker's retry delay. */
  public static TaskOutcome defer(String message) {
    return new TaskOutcome(Kind.DEFER, message, null, null);
  }

  /**
   * Reports that this customer is limited. The task runs again after a delay of at most 30 days,
   * normally without using an attempt. Its group waits too, for up to an hour. Without groups, the
   * whole type waits once three tasks in a row are deferred.
   */
  public static TaskOutcome defer(String message, Duration delay) {
    return new TaskOutcome(Kind.DEFER, message, delay, null);
  }

  /** Like {@link #snooze(String, Duration)}, with the worker's retry delay. */
  public static TaskOutcome snooze(String message) {
    return defer(message).with(WaitHeaders.WAIT, "task");
  }

  /**
   * Reports that this task is not ready. Only this task waits, for at most 30 days. It can do so
   * any number of times without using an attempt.
   */
  public static TaskOutcome snooze(String message, Duration delay) {
    return defer(message, delay).with(WaitHeaders.WAIT, "task");
  }

  /** Like {@link #holdType(String, Duration)}, with a delay that doubles from 1 to 30 seconds. */
  public static TaskOutcome holdType(String message) {
    return defer(message).with(WaitHeaders.WAIT, "type");
  }

  /**
   * Reports that an API is limited or down. All tasks of this type wait, in all instances, for up
   * to an hour. This normally uses no attempt.
   */
  public static TaskOutcome holdType(String message, Duration delay) {
    return defer(message, delay).with(WaitHeaders.WAIT, "type");
  }

  /** Marks the task FAILED without further attempts. */
  public static TaskOutcome fail(String message) {
    return new TaskOutcome(Kind.FAIL, message, null, null);
  }

  /**
   * Classifies the exception of an API's client. A limit, an outage, a problem with the account and
   * a failure before the request was sent hold the type, with the API's {@code Retry-After}.
   * A declined card or a flagged input fails the task.
   * Anything else may have been paid for, and uses an attempt. An interrupt still counts as one.
   */
  public static TaskOutcome ofApi(Throwable error) {
    return ApiOutcomes.of(error);
  }

  /**
   * Like {@link #ofApi(Throwable)}, for an unsuccessful response of a client that does not throw.
   *
   * @param headers a string or a list of strings for each name, in any case
   */
  public static TaskOutcome ofApi(int status, Map<String, ?> headers, @Nullable String body) {
    return ApiOutcomes.of(ApiResponse.of(status, headers, body));
  }

  boolean isFailure() {
    return kind == Kind.RETRY || kind == Kind.FAIL;
  }

  public boolean isComplete() {
    return kind == Kind.COMPLETE;
  }

  public boolean isSnooze() {
    return "task".equals(WaitHeaders.of(this).get(WaitHeaders.WAIT));
  }

  public boolean isHoldType() {
    return "type".equals(WaitHeaders.of(this).get(WaitHeaders.WAIT));
  }

  /**
   * Returns this retry, deferral, snooze or hold with an API's {@code Retry-After} value in place
   * of its delay. The worker reads seconds or a date, up to an hour. Null is ignored, as is
   * anything but 1 to 64 printable ASCII characters.
   */
  public TaskOutcome retryAfter(@Nullable String value) {
    if (value == null || !HEADER_VALUE.matcher(value).matches()) {
      return this;
    }
    return new TaskOutcome(kind, message, null, cause).with(WaitHeaders.RETRY_AFTER, value);
  }

  /** Returns the value that {@link #retryAfter(String)} has accepted, or null. */
  public @Nullable String retryAfter() {
    return WaitHeaders.of(this).get(WaitHeaders.RETRY_AFTER);
  }

  /** Returns this hold with the note that its cause can also be this task alone. */
  TaskOutcome ambiguous() {
    return with(WaitHeaders.AMBIGUOUS, "1");
  }

  private TaskOutcome with(String header, String value) {
    var headers = new HashMap<>(WaitHeaders.of(this));
    headers.put(header, value);
    return causedBy(new WaitHeaders(headers, cause));
  }

  TaskOutcome causedBy(Throwable exception) {
    return new TaskOutcome(kind, message, delay, exception);
  }

  /**
   * Reports whether an interrupt can explain this outcome. That is so for any exception, because
   * libraries translate an interrupt. An outcome that the handler chose must have it as a cause.
   */
  boolean mayResultFromInterrupt() {
    if (kind == Kind.RETRY && cause != null
        && !(cause instanceof TaskException || cause instanceof WaitHeaders)) {
      return true;
    }
    Throwable next = isComplete() ? null : cause;
    for (int i = 0; next != null && i < MAX_CAUSES; i++, next = next.getCause()) {
      if (isInterrupt(next)) {
        return true;
      }
    }
    return false;
  }

  static boolean isInterrupt(Throwable error) {
    return error instanceof InterruptedException || error instanceof ClosedByInterruptException
        || error instanceof InterruptedIOException && !(error instanceof SocketTimeoutException);
  }
}
