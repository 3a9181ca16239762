package example.orders;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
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
  private final ObjectMapper json;

  OrderController(EntityManager entities, ObjectMapper json) {
    this.entities = entities;
    this.json = json;
  }

  /** Commits the order and its event together. By default, a checked exception would commit. */
  @PostMapping("/orders")
  @Transactional(rollbackFor = Exception.class)
  OrderPlaced place(@RequestParam String customer, @RequestParam BigDecimal total)
      throws JsonProcessingException {
    var order = new PurchaseOrder(customer, total);
    entities.persist(order);
    var event = order.placed();
    entities.persist(
        new OutboxEvent(event.orderId(), "OrderPlaced", json.writeValueAsString(event)));
    if (total.signum() <= 0) { // checked last to show that a rollback also removes the event
      throw new ResponseStatusException(HttpStatus.BAD_REQUEST, "the total must be positive");
    }
    return event;
  }
}
