package dev.outrider;

import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * What {@link Outbox#findBatch} returns. It counts the members that retention has not deleted,
 * which it does only after the batch has ended.
 *
 * @param pending the members that are queued, scheduled or retrying, or that follow an open batch
 * @param thenId the ID of the task that follows the batch, if it has one; {@link Outbox#findTask}
 *     finds that task once the batch has ended
 */
public record BatchStatus(
    State state, int pending, int running, int completed, int failed, int canceled,
    @Nullable UUID thenId) {

  /** Returns the number of members. */
  public int total() {
    return pending + running + completed + failed + canceled;
  }

  /** The states of a batch. */
  public enum State {
    /** The batch waits for a member. */
    OPEN,
    /** The task that follows the batch, if any, is enqueued. */
    COMPLETED,
    CANCELED
  }
}
