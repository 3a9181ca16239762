package dev.outrider;

import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * Stores events and tasks in the current transaction, so that they commit with its data or not at
 * all. The Outrider relay delivers them after the commit.
 *
 * <p>Each method checks all its input before it runs any SQL. The transaction remains usable after
 * an {@link InvalidMessageException}; roll it back after a {@code DataAccessException}. Outside an
 * open read-write transaction, each method that writes throws {@code
 * IllegalTransactionStateException}.
 */
public interface Outbox {
  /** Stores an event whose type is that of the payload's class, and returns its ID. */
  default UUID publish(String aggregateType, Object aggregateId, Object payload) {
    return publish(Event.of(aggregateType, aggregateId, payload));
  }

  /** Stores an event with the given type, and returns its ID. */
  default UUID publish(
      String aggregateType, Object aggregateId, String type, @Nullable Object payload) {
    return publish(Event.of(aggregateType, aggregateId, type, payload));
  }

  /** Stores an event, and returns its ID. */
  default UUID publish(Event event) {
    return publishAll(List.of(event)).get(0);
  }

  /**
   * Stores events in iteration order, and returns their IDs. One statement holds up to 65,535
   * parameters and 8 MiB of data, or 4 MiB on MySQL.
   *
   * <p>Events of one key from concurrent transactions are in commit order only if each transaction
   * first locks the aggregate's row. Change the aggregate, and then publish. Pending JPA changes
   * are flushed before the INSERT for this reason.
   */
  List<UUID> publishAll(Collection<Event> events);

  /** Stores a task. Returns false if a task with the same type and unique key exists. */
  default boolean enqueue(Task task) {
    return enqueueAll(List.of(task)) == 1;
  }

  /** Stores tasks, and returns how many of them were not duplicates. */
  int enqueueAll(Collection<Task> tasks);

  /**
   * Discards a waiting or failed task, and frees its key. Returns false if there is none. A running
   * task is left alone, unless it has a replacement: then the worker asks the handler to stop, and
   * discards the replacement. A failed task is found only with the privilege of {@link #findTask}.
   */
  default boolean cancel(String type, Object uniqueKey) {
    throw unsupported("cancel");
  }

  /**
   * Like {@link #cancel}, but also asks a running task to stop, without waiting for it. If its
   * handler then fails, the task is canceled; if it succeeds, the task is complete. Returns false
   * if no waiting, running or failed task has the type and unique key.
   */
  default boolean stopTaskByKey(String type, Object uniqueKey) {
    throw unsupported("stopTaskByKey");
  }

  /**
   * Like {@link #stopTaskByKey}, for the task that {@link #findTask} returns. It also needs that
   * call's privilege.
   */
  default boolean stopTask(UUID id) {
    throw unsupported("stopTask");
  }

  /** Makes a waiting task or a replacement due now. Returns false if there is none. */
  default boolean move(String type, Object uniqueKey) {
    return move(type, uniqueKey, Duration.ZERO);
  }

  /** Like {@link #move(String, Object)}, but after a delay by the database's clock. */
  default boolean move(String type, Object uniqueKey, Duration delay) {
    throw unsupported("move");
  }

  /** Like {@link #move(String, Object)}, but at the given time. */
  default boolean move(String type, Object uniqueKey, Instant time) {
    throw unsupported("move");
  }

  /**
   * Stores a task in place of the one with its type and unique key, or after it if that one is
   * running. Returns false only if a finished task with {@link Task#once} holds the key.
   */
  default boolean replace(Task task) {
    throw unsupported("replace");
  }

  /**
   * Returns the status of the task with an ID, or of the newest one if several have it. It is empty
   * if there is no such task, as after retention has deleted it or {@link #replace} has overwritten
   * it. The call needs no transaction, but the privilege that {@code outrider migrate grants --with
   * task-lookup} prints.
   */
  default Optional<TaskStatus> findTask(UUID id) {
    throw unsupported("findTask");
  }

  /**
   * Like {@link #findTask}, for the task that holds a type and unique key. A task holds its key
   * while it waits or runs, and with {@link Task#once} also afterwards. If no task holds the key,
   * and the newest task that had it has failed, the call returns that task.
   */
  default Optional<TaskStatus> findTaskByKey(String type, Object uniqueKey) {
    throw unsupported("findTaskByKey");
  }

  /**
   * Stores a batch with its members, and returns how many it has added. Members with the same
   * {@link Task#memberKey} are added once. A batch without members completes after the commit,
   * unless the transaction adds some. If the batch's parent is canceled, nothing is stored.
   *
   * <p>All calls for batches need the privileges that {@code outrider migrate grants --with
   * batches} prints.
   *
   * @throws BatchException.Exists if a batch has the name
   * @throws BatchException.Closed if the parent has completed or does not exist
   * @throws BatchException.UniqueTaken if another task holds the unique key of a member
   */
  default int enqueueBatch(Batch batch, Collection<Task> members) {
    throw unsupported("enqueueBatch");
  }

  /**
   * Adds members to an open batch, and returns how many were new. A member's handler can call it
   * before it returns. That handler can run twice, so each member needs a {@link Task#memberKey}.
   * Nothing is added to a canceled batch. The batch stays locked until the transaction ends.
   *
   * @throws BatchException.Closed if the batch has completed or does not exist
   * @throws BatchException.UniqueTaken if another task holds the unique key of a member
   */
  default int addToBatch(String name, Collection<Task> members) {
    throw unsupported("addToBatch");
  }

  /** Counts the members of a batch by state, with one query. The call needs no transaction. */
  default Optional<BatchStatus> findBatch(String name) {
    throw unsupported("findBatch");
  }

  /**
   * Cancels an open batch. After the commit, none of its members starts, running ones are asked to
   * stop, later additions are dropped, and the task that follows it does not run. If the batch has
   * completed, this is {@link #stopTask} for that task. Returns false if nothing was canceled.
   */
  default boolean cancelBatch(String name) {
    throw unsupported("cancelBatch");
  }

  private UnsupportedOperationException unsupported(String method) {
    return new UnsupportedOperationException(getClass().getName() + " lacks Outbox." + method);
  }
}
