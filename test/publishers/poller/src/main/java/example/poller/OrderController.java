package example.poller;

import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

@RestController
class OrderController {
  private final JdbcTemplate database;
  private final Outbox outbox;

  OrderController(JdbcTemplate database, Outbox outbox) {
    this.database = database;
    this.outbox = outbox;
  }

  @PostMapping("/orders")
  @Transactional
  void place(@RequestParam long id, @RequestParam String customer) {
    database.update("insert into purchase_order (id, customer) values (?, ?)", id, customer);
    outbox.save(new OutboxMessage("KAFKA", "placed", id, customer));
    outbox.save(new OutboxMessage("KAFKA", "paid", id, customer));
    if (id % 5 == 0) { // for a nightly mail job
      outbox.save(new OutboxMessage("EMAIL", "placed", id, customer));
    }
  }
}
