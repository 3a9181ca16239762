package dev.outrider.test;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.outrider.Event;
import dev.outrider.InvalidMessageException;
import dev.outrider.Task;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;

class InMemoryOutboxTest {
  record OrderPlaced(long id, int total) {}

  record SendReceipt(long id) {}

  private final InMemoryOutbox outbox = new InMemoryOutbox();

  @Test
  void recordsMessagesAndSkipsDuplicateTasks() {
    outbox.publish("order", 42, new OrderPlaced(42, 7));
    assertThat(outbox.enqueue(Task.of(new SendReceipt(42)).unique(42))).isTrue();
    assertThat(outbox.enqueue(Task.of(new SendReceipt(43)).unique(42))).isFalse();

    assertThat(outbox).hasEvent("order", 42, new OrderPlaced(42, 7)).hasTask(new SendReceipt(42));
    assertThat(outbox).hasEvent("order", 42, "OrderPlaced", Map.of("total", 7, "id", 42));
    assertThat(outbox.tasks(SendReceipt.class)).containsExactly(new SendReceipt(42));
    outbox.clear();
    assertThat(outbox).hasNoEvents().hasNoTasks();
  }

  @Test
  void failuresShowWhatWasStored() {
    outbox.publish("order", 42, new OrderPlaced(42, 7));
    assertThatThrownBy(() -> assertThat(outbox).hasEvent("order", 42, new OrderPlaced(42, 8)))
        .isInstanceOf(AssertionError.class).hasMessageContaining("OrderPlaced of order 42 {\"id\":42,\"total\":7}");
    assertThatThrownBy(() -> assertThat(outbox).hasNoEvents()).isInstanceOf(AssertionError.class);
    outbox.publish("order", 42, new OrderPlaced(42, 7));
    assertThatThrownBy(() -> assertThat(outbox).hasEvent("order", 42, new OrderPlaced(42, 7))).hasMessageContaining("found 2");
  }

  @Test
  void refusesTheWholeBatch() {
    Event event = Event.of("order", 1, new OrderPlaced(1, 1));
    assertThatThrownBy(() -> outbox.publishAll(List.of(event, event.key("k".repeat(513)))))
        .isInstanceOf(InvalidMessageException.class)
        .hasMessage("event 1: key has 513 bytes, but outrider.limits.max-key allows 512");
    assertThat(outbox).hasNoEvents();
  }

  /** A Kotlin value class, as the JVM sees it. */
  record SiteId(int v) {
    @Override
    public String toString() {
      return "SiteId(v=" + v + ")";
    }
  }

  record Sku(String code) {
    @Override
    public String toString() {
      return code;
    }
  }

  @Test
  void refusesWrappedIdentifiers() {
    for (Object wrapper : List.of(Optional.of(1), Optional.empty(), OptionalLong.of(1), new SiteId(7), new SendReceipt(7))) {
      assertThatIllegalArgumentException().isThrownBy(() -> Event.of("order", wrapper, "T", null)).withMessageContaining("wraps the value");
      assertThatIllegalArgumentException().isThrownBy(() -> Task.of("T", null).unique(wrapper)).withMessageContaining("wraps the value");
    }
    for (Object key : List.of(new Sku("a"), new OrderPlaced(1, 2), "SiteId(v=7)")) {
      assertThat(Event.of("order", key, "T", null).getAggregateId()).isEqualTo(key.toString());
    }
  }

  @Test
  void refusesMeaninglessDefaults() {
    assertThatIllegalArgumentException().isThrownBy(() -> Task.of("SendReceipt")).withMessageContaining("Task.of(type, payload)");
    assertThatIllegalArgumentException().isThrownBy(() -> outbox.publish("order", 1, Map.of())).withMessageContaining("does not name a type");
    assertThatIllegalArgumentException().isThrownBy(() -> Event.of("order", new Object(), "T", null)).withMessageContaining("toString");
    assertThatIllegalArgumentException().isThrownBy(() -> Event.of("order", null, "T", null)).withMessageContaining("save the entity");
  }
}
