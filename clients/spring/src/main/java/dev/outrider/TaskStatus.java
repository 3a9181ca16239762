package dev.outrider;

import java.time.Instant;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * What {@link Outbox#findTask} and {@link Outbox#findTaskByKey} return.
 *
 * @param id null only for a row that plain SQL has inserted without an ID on MySQL
 * @param attempts includes a running or successful attempt, but no deferral or interruption
 * @param dueAt the earliest time of the next attempt, or else of the latest one; null if the task
 *     was due at once
 * @param lastError null once the task is completed; not masked, so it can contain personal data
 * @param result what the handler of a completed task returned; see {@link #resultTruncated}
 */
public record TaskStatus(
    @Nullable UUID id,
    State state,
    int attempts,
    @Nullable Instant dueAt,
    @Nullable String lastError,
    @Nullable String result) {

  /** Ends a stored result of which only the start could be kept. */
  public static final String TRUNCATED_MARK = " [truncated]";

  /**
   * Reports whether the result is only the start of what the handler returned. The limit is 1 MiB.
   */
  public boolean resultTruncated() {
    return result != null && result.endsWith(TRUNCATED_MARK);
  }

  /** The states that {@code outrider show} displays. */
  public enum State {
    /** Due, and waiting for a worker. */
    QUEUED,
    /** Not due yet. */
    SCHEDULED,
    /** Not due yet, after an attempt or a deferral. */
    RETRYING,
    RUNNING,
    /** Running, and its handler is asked to stop. */
    CANCEL_REQUESTED,
    COMPLETED,
    /** Runs again only if an operator retries it. */
    FAILED,
    CANCELED
  }
}
