package dev.outrider.test;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.embedded.EmbeddedOutrider;
import dev.outrider.task.TaskContext;
import dev.outrider.task.TaskHandler;
import dev.outrider.task.TaskOutcome;
import java.math.BigDecimal;
import java.time.Duration;
import java.util.List;
import java.util.regex.Pattern;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import org.springframework.transaction.support.TransactionTemplate;

@SpringBootTest(classes = DeliveryTest.Application.class, webEnvironment = SpringBootTest.WebEnvironment.NONE,
    properties = {"outrider.migrations.enabled=true", "outrider.destinations.orders.to={aggregate_type}-events", "outrider.worker.retry-delay=1h",
        "outrider.worker.every=1h", "outrider.destinations.audit.to=audit"})
@AutoConfigureDelivery
class DeliveryTest {
  private static TestDatabase db;
  @Autowired Delivery delivery;
  @Autowired Outbox outbox;
  @Autowired TransactionTemplate transaction;

  record Charge(BigDecimal amount) {}

  record Charged(BigDecimal amount, int attempt) {}

  record Amount(BigDecimal amount, int attempt) {}

  @EnableAutoConfiguration
  static class Application {
    @Autowired Outbox outbox;
    @Autowired TransactionTemplate transaction;

    @TaskHandler
    TaskOutcome charge(Charge charge, TaskContext task) {
      if (charge.amount().signum() < 0) {
        return TaskOutcome.fail("negative");
      }
      if (task.attempt() < 3) {
        return TaskOutcome.retry("not yet");
      }
      transaction.executeWithoutResult(status -> outbox.publish("order", 7, new Charged(charge.amount(), task.attempt())));
      return TaskOutcome.complete();
    }
  }

  @DynamicPropertySource
  static void configure(DynamicPropertyRegistry registry) {
    db = TestDatabase.empty(TestDatabase.Server.POSTGRES);
    db.register(registry);
    registry.add("outrider.embedded.binary", () -> TestDatabase.environment("OUTRIDER_BIN"));
  }

  @BeforeAll
  static void noChildStartsWithTheContext(@Autowired EmbeddedOutrider outrider) {
    assertThat(outrider.isRunning()).isFalse();
  }

  @AfterAll
  static void dropDatabase(@Autowired EmbeddedOutrider outrider) {
    outrider.stop();
    db.close();
  }

  @BeforeEach
  void resetRowIds(@Autowired EmbeddedOutrider outrider) {
    assertThat(outrider.isRunning()).isFalse();
    db.jdbc().execute("truncate outbox_events restart identity");
  }

  @RepeatedTest(2)
  void deliversAfterAReset() {
    var events = List.of(new Charged(BigDecimal.ONE, 1), new Charged(BigDecimal.TEN, 1));
    transaction.executeWithoutResult(status -> events.forEach(event -> outbox.publish("order", 7, event)));
    assertThat(delivery.await().events(Charged.class)).isEqualTo(events);
  }

  @Test
  void selectsByTypeName() {
    var charged = new Charged(BigDecimal.ONE, 1);
    transaction.executeWithoutResult(status -> outbox.publish("order", 7, charged));
    assertThat(delivery.await().events("Charged", Amount.class)).containsExactly(new Amount(BigDecimal.ONE, 1));
    assertThat(delivery.events("Charged", String.class)).singleElement().asString().contains("\"attempt\":1");
    assertThat(delivery.events("charged", Charged.class)).isEmpty();
    assertThat(delivery.events(Amount.class)).isEmpty();
  }

  @Test
  @ExtendWith(OutputCaptureExtension.class)
  void reportsEarlierEventsThatItConsumes(CapturedOutput log) {
    delivery.end();
    transaction.executeWithoutResult(status -> outbox.publish("order", 7, new Charged(BigDecimal.ONE, 1)));
    delivery.begin();
    // Each event that a slow relay sends after the test has begun gets its own warning.
    var warning = Pattern.compile("events from before this test.* events=(\\d+)");
    Awaitility.await().atMost(Duration.ofMinutes(2))
        .until(() -> warning.matcher(log.getAll()).results().mapToInt(match -> Integer.parseInt(match.group(1))).sum() == 2);
    assertThat(delivery.await().events()).isEmpty();
  }

  private void enqueue(Task task) {
    transaction.executeWithoutResult(status -> outbox.enqueue(task));
  }

  @Test
  void skipsRetryDelaysAndIgnoresLaterWork() {
    enqueue(Task.of(new Charge(new BigDecimal("12.50"))));
    enqueue(Task.of(new Charge(BigDecimal.ONE)).delay(Duration.ofHours(1)));
    enqueue(Task.of(new Charge(BigDecimal.ONE.negate())));

    assertThat(delivery.await().events(Charged.class)).containsExactly(new Charged(new BigDecimal("12.50"), 3));
    assertThat(delivery.events()).map(event -> event.getTo() + " " + event.getKey()).containsExactlyInAnyOrder("order-events 7", "audit 7");
    assertThat(delivery.failures()).singleElement().asString().contains("task Charge", "negative");
  }

  @Test
  void namesWhatRemainsAndHidesItFromLaterTests() {
    enqueue(Task.of("Unhandled", null));
    assertThatThrownBy(() -> delivery.await(Duration.ofMillis(100))).hasMessageContaining("task Unhandled").hasMessageContaining("is queued");
    delivery.begin();
    assertThat(delivery.await().events()).isEmpty();
    assertThatThrownBy(() -> transaction.executeWithoutResult(status -> delivery.await())).hasMessageContaining("@Transactional");
  }
}
