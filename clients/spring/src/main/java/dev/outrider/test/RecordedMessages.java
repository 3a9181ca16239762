package dev.outrider.test;

import dev.outrider.internal.TypeNames;
import java.util.List;
import org.assertj.core.api.AssertProvider;

/** The events and tasks that a test has stored. Pass it to AssertJ's {@code assertThat}. */
public interface RecordedMessages extends AssertProvider<OutboxAssert> {
  /** Returns the events in the order in which they were stored. */
  List<RecordedEvent> events();

  /** Returns the decoded payloads of the events whose type is that of the class. */
  default <T> List<T> events(Class<T> type) {
    return payloads(events(), type);
  }

  /** Returns the tasks in the order in which they were stored, without duplicates. */
  List<RecordedTask> tasks();

  /** Returns the decoded payloads of the tasks whose type is that of the class. */
  default <T> List<T> tasks(Class<T> type) {
    return payloads(tasks(), type);
  }

  /** Forgets the messages so far, such as those of a test's set-up. */
  void clear();

  @Override
  default OutboxAssert assertThat() {
    return new OutboxAssert(this);
  }

  private static <T> List<T> payloads(List<? extends RecordedMessage> messages, Class<T> type) {
    return messages.stream()
        .filter(message -> message.getType().equals(TypeNames.of(type)))
        .map(message -> message.payload(type))
        .toList();
  }
}
