package dev.outrider.readme;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TaskStatus;
import dev.outrider.test.InMemoryOutbox;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.springframework.transaction.annotation.Transactional;

/** Runs the example of a deadline in docs/guides/spring.md. */
class DeadlinesTest {
  private final Outbox outbox = new InMemoryOutbox();

  record ExpireOrder(long id) {}

  @Transactional
  void awaitPayment(long id) {
    outbox.enqueue(Task.of(new ExpireOrder(id)).unique(id).delay(Duration.ofMinutes(30)));
  }

  @Transactional
  void extend(long id) {
    outbox.move("ExpireOrder", id, Duration.ofHours(2));
  }

  @Transactional
  void paid(long id) {
    outbox.cancel("ExpireOrder", id);
  }

  Optional<Instant> deadline(long id) {
    return outbox.findTaskByKey("ExpireOrder", id).map(TaskStatus::dueAt);
  }

  @Test
  void deadlineMovesAndEndsWithThePayment() {
    awaitPayment(42);
    Instant first = deadline(42).orElseThrow();
    extend(42);
    assertThat(deadline(42).orElseThrow()).isAfter(first.plus(Duration.ofHours(1)));
    paid(42);
    assertThat(deadline(42)).isEmpty();
  }
}
