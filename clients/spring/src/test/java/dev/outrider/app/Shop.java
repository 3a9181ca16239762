package dev.outrider.app;

import dev.outrider.Outbox;
import dev.outrider.OutboxEvent;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityListeners;
import jakarta.persistence.EntityManager;
import jakarta.persistence.Id;
import jakarta.persistence.PostUpdate;
import jakarta.persistence.Table;
import jakarta.persistence.Version;
import java.util.List;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.data.domain.DomainEvents;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.transaction.annotation.Transactional;

/** A JPA application for the tests in this package. */
@SpringBootConfiguration
@EnableAutoConfiguration
class Shop {
  record OrderPaid(long orderId) {}

  record OrderPlaced(long orderId, int total) {}

  @OutboxEvent(aggregateType = "order", aggregateId = "orderId")
  record OrderShipped(Long orderId) {}

  record SendReceipt(long orderId) {}

  /** The service of docs/guides/spring.md. */
  static class Orders {
    private final EntityManager entities;
    private final Outbox outbox;

    Orders(EntityManager entities, Outbox outbox) {
      this.entities = entities;
      this.outbox = outbox;
    }

    @Transactional
    public void place(Purchase order) {
      entities.persist(order);
      outbox.publish("order", order.id, new OrderPlaced(order.id, order.total));
      outbox.enqueue(Task.of(new SendReceipt(order.id)).unique(order.id));
    }
  }

  @Entity(name = "Purchase")
  @Table(name = "purchase")
  @EntityListeners(Audit.class)
  static class Purchase {
    @Id long id;
    @Version int version;
    Integer total;
    String state = "new";

    Purchase() {}

    Purchase(long id, int total) {
      this.id = id;
      this.total = total;
    }

    public String getState() {
      return state;
    }

    @DomainEvents
    List<OrderShipped> events() {
      return state.equals("shipped") ? List.of(new OrderShipped(id)) : List.of();
    }
  }

  static class Audit {
    private final ObjectProvider<Outbox> outbox;

    Audit(ObjectProvider<Outbox> outbox) {
      this.outbox = outbox;
    }

    @PostUpdate
    void updated(Purchase purchase) {
      if (purchase.state.equals("audited")) {
        outbox.getObject().publish("order", purchase.id, "Audited", null);
      }
    }
  }

  static void configure(DynamicPropertyRegistry registry) {
    TestDatabase.shared(TestDatabase.Server.POSTGRES).register(registry);
    registry.add("spring.jpa.hibernate.ddl-auto", () -> "update");
    registry.add("spring.jackson.property-naming-strategy", () -> "SNAKE_CASE");
  }
}
