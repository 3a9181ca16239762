package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.outrider.Event;
import dev.outrider.EventContext;
import dev.outrider.InvalidMessageException;
import dev.outrider.MessageType;
import dev.outrider.Outbox;
import dev.outrider.OutboxEvent;
import dev.outrider.OutboxListener;
import dev.outrider.OutboxListener.From;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

@ExtendWith(OutputCaptureExtension.class)
class ListenerSelectionTest extends Applications {
  interface Order {
    record Created(long id) {}
  }

  interface Refund {
    @OutboxEvent(aggregateType = "refund", aggregateId = "id")
    record Created(long id) {}
  }

  static class Shipment {
    public long id = 1;
  }

  static class Express extends Shipment {
    public String carrier = "air";
  }

  @MessageType("paid")
  static class Paid {
    public long id = 1;
  }

  static class PaidByCard extends Paid {
    public String brand = "visa";
  }

  record Unrelated(long id) {}

  static class ByParameter {
    final List<String> received = new CopyOnWriteArrayList<>();

    @OutboxListener("view")
    void on(Order.Created event) {
      received.add("order " + event.id());
    }

    @OutboxListener("view")
    void on(Shipment event) {
      received.add("shipment " + event.id);
    }

    @OutboxListener("view")
    void on(Paid event) {
      received.add("paid " + event.id);
    }
  }

  static class ByTypes {
    final List<String> received = new CopyOnWriteArrayList<>();

    @OutboxListener(value = "view", types = {"Created", "Shipment", "Express", "paid"})
    void on(Shipment event, EventContext context) {
      received.add(context.type());
    }
  }

  private static void assertRefused(TestDatabase db, Runnable publish, String... words) {
    // The transaction commits, so that a row that was written despite the error would arrive.
    db.transactions().executeWithoutResult(status -> assertThatThrownBy(publish::run).isInstanceOf(InvalidMessageException.class).hasMessageContainingAll(words));
  }

  @Test
  void receivesEveryEventOfItsClassAndNoOther() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      var bean = new ByParameter();
      application(db.dataSource()).withBean(ByParameter.class, () -> bean).run(context -> {
        Outbox outbox = context.getBean(Outbox.class);
        String[] ambiguous = {"Order$Created", "Refund$Created", "@MessageType"};
        assertRefused(db, () -> outbox.publish("refund", 1, new Refund.Created(1)), ambiguous);
        assertRefused(db, () -> context.publishEvent(new Refund.Created(1)), ambiguous);
        assertRefused(db, () -> outbox.publishAll(List.of(Event.of("order", 1, new Order.Created(9)), Event.of("refund", 1, new Refund.Created(1)).key(1))), ambiguous);
        assertRefused(db, () -> outbox.publish("order", 1, new Express()), "seal the hierarchy", "types = {\"Shipment\", \"Express\"}");
        assertRefused(db, () -> outbox.publish("order", 1, new PaidByCard()), "lost or changed values", "types = \"paid\"");
        db.transactions().executeWithoutResult(status -> {
          List.of(new Order.Created(2), new Unrelated(3), new Shipment(), new Paid()).forEach(payload -> outbox.publish("order", 1, payload));
          outbox.publish("order", 1, "Created", new Unrelated(4));
        });
        until(() -> bean.received.contains("order 4"));
      });
      assertThat(bean.received).containsExactly("order 2", "shipment 1", "paid 1", "order 4");
    }
  }

  static class ByAggregate {
    final List<String> received = new CopyOnWriteArrayList<>();

    @OutboxListener("order-mail")
    void on(Order.Created event) {
      received.add("order " + event.id());
    }

    @OutboxListener("refund-mail")
    void on(Refund.Created event) {
      received.add("refund " + event.id());
    }
  }

  @Test
  void matchOfTheAggregateTypeDecides() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      var bean = new ByAggregate();
      application(db.dataSource()).withBean(ByAggregate.class, () -> bean)
          .withPropertyValues("outrider.destinations.order-mail.match=aggregate_type:order", "outrider.destinations.refund-mail.match=aggregate_type:refund")
          .run(context -> {
            Outbox outbox = context.getBean(Outbox.class);
            db.transactions().executeWithoutResult(status -> {
              outbox.publish("order", 1, new Order.Created(1));
              outbox.publish("refund", 1, new Refund.Created(2));
            });
            until(() -> bean.received.containsAll(List.of("order 1", "refund 2")));
          });
      assertThat(bean.received).containsExactlyInAnyOrder("order 1", "refund 2");
    }
  }

  @Test
  void namedTypesDecide() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      var bean = new ByTypes();
      application(db.dataSource()).withBean(ByTypes.class, () -> bean).run(context -> {
        db.transactions().executeWithoutResult(status -> List.of(new Refund.Created(1), new Express(), new PaidByCard(), new Shipment())
            .forEach(payload -> context.getBean(Outbox.class).publish("order", 1, payload)));
        until(() -> bean.received.contains("Shipment"));
      });
      assertThat(bean.received).containsExactly("Created", "Express", "paid", "Shipment");
    }
  }

  static class FirstRelease {
    final List<String> received = new CopyOnWriteArrayList<>();

    @OutboxListener(value = "view", from = From.EARLIEST)
    void on(Order.Created event) {
      received.add("order");
    }
  }

  static class WithoutFrom extends FirstRelease {
    @OutboxListener("view")
    void on(Shipment event) {}
  }

  static class WithFrom extends FirstRelease {
    @OutboxListener(value = "view", from = From.EARLIEST)
    void on(Shipment event) {
      received.add("shipment");
    }
  }

  @Test
  void addedTypeNeedsItsOwnFromAndGetsTheEventsThatWereExcluded() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      var application = application(db.dataSource());
      application.withBean(FirstRelease.class).run(context -> {
        db.transactions().executeWithoutResult(status -> List.of(new Shipment(), new Order.Created(1))
            .forEach(payload -> context.getBean(Outbox.class).publish("order", 1, payload)));
        until(() -> !context.getBean(FirstRelease.class).received.isEmpty());
      });
      application.withBean(WithoutFrom.class).run(context -> assertThat(context).getFailure().rootCause().hasMessageContainingAll("Shipment", "From.EARLIEST"));
      var bean = new WithFrom();
      application.withBean(WithFrom.class, () -> bean).run(context -> until(() -> !bean.received.isEmpty()));
      assertThat(bean.received).containsExactly("shipment");
    }
  }

  @Test
  void warnsOnceAboutAnApplicationEventThatIsNotStored(CapturedOutput log) {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      application(db.dataSource(), "outrider.embedded.enabled=false").withBean(ByParameter.class).run(context ->
          List.of(new Order.Created(1), new Order.Created(2), new Express(), new Unrelated(1), "text").forEach(context::publishEvent));
      assertThat(log.getAll().lines().filter(line -> line.contains("annotate the class with @OutboxEvent"))).satisfiesExactly(
          line -> assertThat(line).contains("Order$Created"), line -> assertThat(line).contains("$Express"));
    }
  }
}
