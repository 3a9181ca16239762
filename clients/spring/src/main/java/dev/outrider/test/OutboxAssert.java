package dev.outrider.test;

import dev.outrider.Event;
import dev.outrider.Task;
import java.util.List;
import java.util.function.Predicate;
import org.assertj.core.api.AbstractAssert;
import org.assertj.core.api.Assertions;
import org.jspecify.annotations.Nullable;

/** Assertions on stored events and tasks. A failure lists the messages that were stored. */
public final class OutboxAssert extends AbstractAssert<OutboxAssert, RecordedMessages> {
  OutboxAssert(RecordedMessages actual) {
    super(actual, OutboxAssert.class);
  }

  /** Requires exactly one such event, whose type is that of the payload's class. */
  public OutboxAssert hasEvent(String aggregateType, Object aggregateId, Object payload) {
    String type = Event.of(aggregateType, aggregateId, payload).getType();
    return hasEvent(aggregateType, aggregateId, type, payload);
  }

  /** Requires exactly one such event. */
  public OutboxAssert hasEvent(
      String aggregateType, Object aggregateId, String type, @Nullable Object payload) {
    return hasOne(
        "event " + type + " of " + aggregateType + " " + aggregateId + " with " + payload,
        actual.events(),
        event -> event.getType().equals(type)
            && event.getAggregateType().equals(aggregateType)
            && event.getAggregateId().equals(aggregateId.toString())
            && event.hasPayload(payload));
  }

  /** Requires exactly one such task, whose type is that of the payload's class. */
  public OutboxAssert hasTask(Object payload) {
    return hasTask(Task.of(payload).getType(), payload);
  }

  /** Requires exactly one such task. */
  public OutboxAssert hasTask(String type, @Nullable Object payload) {
    return hasOne(
        "task " + type + " with " + payload,
        actual.tasks(),
        task -> task.getType().equals(type) && task.hasPayload(payload));
  }

  /** Requires that no event was stored. */
  public OutboxAssert hasNoEvents() {
    Assertions.assertThat(actual.events()).as("events").isEmpty();
    return this;
  }

  /** Requires that no task was stored. */
  public OutboxAssert hasNoTasks() {
    Assertions.assertThat(actual.tasks()).as("tasks").isEmpty();
    return this;
  }

  private <T> OutboxAssert hasOne(String expected, List<T> messages, Predicate<T> matches) {
    long count = messages.stream().filter(matches).count();
    if (count != 1) {
      throw failure("%nExpected one %s%nbut found %d in:%n  %s", expected, count, messages);
    }
    return this;
  }
}
