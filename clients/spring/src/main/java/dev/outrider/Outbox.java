package dev.outrider;

import java.util.Collection;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * Stores events and tasks in the current transaction, so that they commit with its data or not at
 * all. The Outrider relay delivers them after the commit.
 *
 * <p>Each method checks all its input before it runs any SQL. The transaction remains usable after
 * an {@link InvalidMessageException}; roll it back after a {@code DataAccessException}. Outside an
 * open read-write transaction, each method throws {@code IllegalTransactionStateException}.
 */
public interface Outbox {
  /** Stores an event whose type is the simple name of the payload's class, and returns its ID. */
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
}
