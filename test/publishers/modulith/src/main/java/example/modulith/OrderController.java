package example.modulith;

import java.math.BigDecimal;
import java.time.Instant;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

@RestController
class OrderController {
  private final JdbcTemplate database;
  private final ApplicationEventPublisher events;

  OrderController(JdbcTemplate database, ApplicationEventPublisher events) {
    this.database = database;
    this.events = events;
  }

  @PostMapping("/orders")
  @Transactional
  void place(@RequestParam long id, @RequestParam String customer) {
    database.update("insert into purchase_order (id, customer) values (?, ?)", id, customer);
    events.publishEvent(
        new Events.OrderPlaced(id, customer, new BigDecimal("19.90"), Instant.now()));
    events.publishEvent(new Events.OrderPaid(id, "카드 \"결제\""));
    events.publishEvent(new Events.StockReserved(id));
  }
}
