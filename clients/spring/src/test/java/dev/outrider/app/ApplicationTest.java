package dev.outrider.app;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import dev.outrider.MessageType;
import dev.outrider.Outbox;
import dev.outrider.OutboxEvent;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.app.Shop.OrderPaid;
import dev.outrider.app.Shop.OrderShipped;
import dev.outrider.app.Shop.Purchase;
import dev.outrider.task.TaskHandler;
import dev.outrider.test.AutoConfigureOutbox;
import dev.outrider.test.RecordedMessages;
import io.micrometer.tracing.Tracer;
import io.micrometer.tracing.otel.bridge.OtelCurrentTraceContext;
import io.micrometer.tracing.otel.bridge.OtelTracer;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.export.SimpleSpanProcessor;
import io.opentelemetry.sdk.trace.export.SpanExporter;
import jakarta.persistence.EntityManager;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jooq.DSLContext;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.context.TestConfiguration;
import org.springframework.context.ApplicationEvent;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.annotation.Bean;
import org.springframework.dao.OptimisticLockingFailureException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.event.TransactionPhase;
import org.springframework.transaction.event.TransactionalEventListener;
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
      // Without a processor, recent versions of the SDK create no spans.
      var provider = SdkTracerProvider.builder().addSpanProcessor(SimpleSpanProcessor.create(SpanExporter.composite())).build();
      return new OtelTracer(provider.get("test"), new OtelCurrentTraceContext(), event -> {});
    }
  }

  @TestConfiguration(proxyBeanMethods = false)
  static class Shipping {
    record SendReceipt(String address) {}

    @Autowired ApplicationEventPublisher events;

    @TransactionalEventListener(phase = TransactionPhase.BEFORE_COMMIT)
    void ship(OrderPaid paid) {
      events.publishEvent(new OrderShipped(paid.orderId()));
    }

    @TaskHandler
    void send(SendReceipt receipt) {}
  }

  @OutboxEvent(aggregateType = "order", aggregateId = "order.id")
  interface OrderEvent {}

  @MessageType("order.packed")
  record Packed(Shop.Purchase order, List<String> items) implements OrderEvent {}

  record Orphan(long id) implements OrderEvent {}

  @OutboxEvent(aggregateType = "order", aggregateId = "timestamp")
  @SuppressWarnings("serial")
  static class Classic extends ApplicationEvent {
    Classic() {
      super("source");
    }
  }

  @Autowired ApplicationEventPublisher events;
  @Autowired Purchases purchases;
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

  /** Reads the entity when it is serialized. */
  static class Versioned {
    private final Purchase purchase;

    Versioned(Purchase purchase) {
      this.purchase = purchase;
    }

    public int getVersion() {
      return purchase.version;
    }
  }

  @Test
  void storesTheValuesOfItsOwnFlush() {
    transactions.executeWithoutResult(status -> entities.persist(new Purchase(72, 7)));
    transactions.executeWithoutResult(status -> {
      Purchase purchase = entities.find(Purchase.class, 72L);
      purchase.state = "paid";
      outbox.publish("order", 72, new Versioned(purchase));
    });
    assertThat(messages).hasEvent("order", 72, "Versioned", "{\"version\":1}");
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
  void storesAnnotatedEventsOnlyInATransaction() {
    assertThatThrownBy(() -> events.publishEvent(new OrderShipped(10L))).isInstanceOf(IllegalTransactionStateException.class);
    transactions.executeWithoutResult(status -> {
      events.publishEvent(new OrderShipped(11L));
      status.setRollbackOnly();
    });
    transactions.executeWithoutResult(status -> {
      events.publishEvent(new OrderPaid(13));
      events.publishEvent(new OrderShipped(12L));
    });
    var shipped = new Purchase(14, 7);
    shipped.state = "shipped";
    purchases.save(shipped);

    assertThat(messages.events()).map(Object::toString).containsExactly(
        "OrderShipped of order 12 {\"order_id\":12}", "OrderShipped of order 13 {\"order_id\":13}", "OrderShipped of order 14 {\"order_id\":14}");
  }

  @Test
  void explainsMistakesInAnnotatedEvents() {
    transactions.executeWithoutResult(status -> {
      assertThatThrownBy(() -> events.publishEvent(new OrderShipped(null))).hasMessageContainingAll("OrderShipped", "orderId is null");
      assertThatThrownBy(() -> events.publishEvent(new Orphan(1))).hasMessageContainingAll("Orphan", "\"order\", which is not a property");
      assertThatThrownBy(() -> events.publishEvent(new Classic())).hasMessageContaining("must not extend ApplicationEvent");
    });
    assertThat(messages).hasNoEvents();
  }

  @Test
  void fixesTheRowAtTheCall() {
    transactions.executeWithoutResult(status -> {
      var items = new ArrayList<>(List.of("book"));
      byte[] bytes = {'1'};
      events.publishEvent(new Packed(new Purchase(15, 7), items));
      outbox.enqueue(Task.of("Bytes", bytes));
      items.clear();
      bytes[0] = '2';
    });
    assertThat(messages.events()).map(Object::toString)
        .containsExactly("order.packed of order 15 {\"order\":{\"state\":\"new\"},\"items\":[\"book\"]}");
    assertThat(messages).hasTask("Bytes", "1");
  }

  @Test
  void storesTheEntityOfAProxy() {
    transactions.executeWithoutResult(status -> entities.persist(new Purchase(16, 7)));
    transactions.executeWithoutResult(status -> {
      Purchase proxy = entities.getReference(Purchase.class, 16L);
      assertThat(proxy.getClass()).isNotEqualTo(Purchase.class);
      outbox.publish("order", 16, proxy);
    });
    assertThat(messages).hasEvent("order", 16, "Purchase", "{\"state\":\"new\"}");
  }

  @Test
  void comparesTasksWithTheHandlers() {
    assertThatThrownBy(() -> transactions.executeWithoutResult(status -> outbox.enqueue(Task.of(new Shop.SendReceipt(1)))))
        .hasMessageContaining("task 0: type SendReceipt belongs to");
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
