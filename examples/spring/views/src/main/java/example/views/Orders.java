package example.views;

import dev.outrider.Outbox;
import dev.outrider.OutboxListener;
import dev.outrider.inbox.Idempotent;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

@Service
class Orders {
  record OrderPlaced(long id) {}

  record StatusChanged(long id, String status) {}

  private final Outbox outbox;
  private final JdbcTemplate jdbc;

  Orders(Outbox outbox, JdbcTemplate jdbc) {
    this.outbox = outbox;
    this.jdbc = jdbc;
  }

  @Transactional
  void place(long id) {
    jdbc.update("insert into orders (id, status) values (?, 'placed')", id);
    outbox.publish("order", id, new OrderPlaced(id));
  }

  @Transactional
  void change(long id, String status) {
    jdbc.update("update orders set status = ? where id = ?", status, id);
    outbox.publish("order", id, new StatusChanged(id, status));
  }

  @OutboxListener("order-view")
  @Idempotent("order-view")
  void on(OrderPlaced event) {
    jdbc.update("insert into order_view (id, history) values (?, 'placed')", event.id());
  }

  @OutboxListener("order-view")
  @Idempotent("order-view")
  void on(StatusChanged event) {
    jdbc.update("update order_view set history = concat(history, ' ', ?) where id = ?",
        event.status(), event.id());
  }
}
