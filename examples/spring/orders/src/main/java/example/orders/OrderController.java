package example.orders;

import dev.outrider.Outbox;
import jakarta.persistence.EntityManager;
import java.math.BigDecimal;
import org.springframework.http.HttpStatus;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.server.ResponseStatusException;

@RestController
class OrderController {
  private final EntityManager entities;
  private final Outbox outbox;

  OrderController(EntityManager entities, Outbox outbox) {
    this.entities = entities;
    this.outbox = outbox;
  }

  /** Commits the order and its event together. */
  @PostMapping("/orders")
  @Transactional
  OrderPlaced place(@RequestParam String customer, @RequestParam BigDecimal total) {
    var order = new PurchaseOrder(customer, total);
    entities.persist(order);
    var event = order.placed();
    outbox.publish("order", event.orderId(), event);
    if (total.signum() <= 0) { // checked last to show that a rollback also removes the event
      throw new ResponseStatusException(HttpStatus.BAD_REQUEST, "the total must be positive");
    }
    return event;
  }
}
