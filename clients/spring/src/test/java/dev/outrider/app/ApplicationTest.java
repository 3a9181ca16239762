package dev.outrider.app;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.app.Shop.OrderPaid;
import dev.outrider.app.Shop.Purchase;
import dev.outrider.test.AutoConfigureOutbox;
import dev.outrider.test.RecordedMessages;
import io.micrometer.tracing.Tracer;
import io.micrometer.tracing.otel.bridge.OtelCurrentTraceContext;
import io.micrometer.tracing.otel.bridge.OtelTracer;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import jakarta.persistence.EntityManager;
import java.util.ArrayList;
import java.util.Map;
import org.jooq.DSLContext;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.context.TestConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.dao.OptimisticLockingFailureException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

@SpringBootTest(webEnvironment = SpringBootTest.WebEnvironment.NONE)
@AutoConfigureOutbox
class ApplicationTest {
  @TestConfiguration(proxyBeanMethods = false)
  static class Tracing {
    @Bean
    Tracer tracer() {
      return new OtelTracer(SdkTracerProvider.builder().build().get("test"), new OtelCurrentTraceContext(), event -> {});
    }
  }

  @Autowired Outbox outbox;
  @Autowired RecordedMessages messages;
  @Autowired TransactionTemplate transactions;
  @Autowired EntityManager entities;
  @Autowired DSLContext jooq;
  @Autowired Tracer tracer;

  private final JdbcTemplate other = TestDatabase.shared(TestDatabase.Server.POSTGRES).jdbc();

  @DynamicPropertySource
  static void configure(DynamicPropertyRegistry registry) {
    Shop.configure(registry);
  }

  @Test
  void commitsAndRollsBackWithJpaAndJooq() {
    for (boolean commit : new boolean[] {false, true}) {
      transactions.executeWithoutResult(status -> {
        entities.persist(new Purchase(1, 7));
        jooq.execute("insert into purchase (id, version) values (2, 0)");
        outbox.publish("order", 1, new OrderPaid(1));
        if (!commit) {
          status.setRollbackOnly();
        }
      });
      assertThat(other.queryForList("select id from purchase where id <= 2")).hasSize(commit ? 2 : 0);
      assertThat(messages.events()).hasSize(commit ? 1 : 0);
    }
    assertThat(messages.events().get(0).payload(String.class)).isEqualTo("{\"order_id\":1}");
  }

  @Test
  void locksTheAggregateBeforeItsEvent() {
    String unlocked = "select id from purchase where id = 3 for update skip locked";
    transactions.executeWithoutResult(status -> entities.persist(new Purchase(3, 7)));
    transactions.executeWithoutResult(status -> {
      entities.find(Purchase.class, 3L).state = "paid";
      assertThat(other.queryForList(unlocked)).hasSize(1);
      outbox.publish("order", 3, new OrderPaid(3));
      assertThat(other.queryForList(unlocked)).isEmpty();
    });
  }

  @Test
  void translatesAConflictInTheFlush() {
    transactions.executeWithoutResult(status -> entities.persist(new Purchase(4, 7)));
    assertThatThrownBy(() -> transactions.executeWithoutResult(status -> {
      entities.find(Purchase.class, 4L).state = "paid";
      other.update("update purchase set version = 9 where id = 4");
      outbox.publish("order", 4, new OrderPaid(4));
    })).isInstanceOf(OptimisticLockingFailureException.class);
    assertThat(messages).hasNoEvents();
  }

  @Test
  void publishesFromAnEntityListenerDuringTheCommit() {
    transactions.executeWithoutResult(status -> entities.persist(new Purchase(5, 7)));
    transactions.executeWithoutResult(status -> entities.find(Purchase.class, 5L).state = "audited");
    assertThat(messages).hasEvent("order", 5, "Audited", null);
  }

  @Test
  void refusesCallsAfterTheCommit() {
    var errors = new ArrayList<Throwable>();
    transactions.executeWithoutResult(status -> TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
      @Override
      public void beforeCommit(boolean readOnly) {
        outbox.publish("order", 6, new OrderPaid(6));
      }

      @Override
      public void afterCommit() {
        errors.add(catchThrowable(() -> outbox.publish("order", 7, new OrderPaid(7))));
      }

      @Override
      public void afterCompletion(int result) {
        errors.add(catchThrowable(() -> outbox.publish("order", 8, new OrderPaid(8))));
      }
    }));
    assertThat(errors).hasSize(2).allSatisfy(error -> assertThat(error).hasMessageContaining("after the transaction ended"));
    assertThat(messages.events(OrderPaid.class)).containsExactly(new OrderPaid(6));
  }

  @Test
  void storesTheCurrentTrace() {
    var span = tracer.startScopedSpan("request");
    transactions.executeWithoutResult(status -> outbox.enqueue(Task.of("Traced", null)));
    span.end();
    transactions.executeWithoutResult(status -> outbox.enqueue(Task.of("Untraced", null)));

    String traceparent = "00-" + span.context().traceId() + "-" + span.context().spanId() + "-01";
    assertThat(messages.tasks()).map(task -> task.getHeaders()).containsExactly(Map.of("traceparent", traceparent), Map.of());
  }
}
