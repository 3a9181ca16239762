package dev.outrider.tenants;

import dev.outrider.Event;
import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.inbox.Idempotent;
import dev.outrider.task.TaskContext;
import dev.outrider.task.TaskHandler;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

/** Writes to the tables orders and receipts, which each tenant has in its own schema. */
@Service
class Orders {
  record OrderPlaced(long id) {}

  record SendReceipt(long id, String customer) {}

  private final JdbcTemplate jdbc;
  private final Outbox outbox;

  Orders(JdbcTemplate jdbc, Outbox outbox) {
    this.jdbc = jdbc;
    this.outbox = outbox;
  }

  @Transactional
  void place(long id, String customer) {
    jdbc.update("insert into orders (id, customer) values (?, ?)", id, customer);
    outbox.publish(Event.of("order", id, new OrderPlaced(id))
        .header("tenant", Tenant.name())
        .key(Tenant.key(id)));
    outbox.enqueue(Task.of(new SendReceipt(id, customer))
        .header("tenant", Tenant.name())
        .unique(Tenant.key(id))
        .group(Tenant.key(customer)));
  }

  @TaskHandler
  @Idempotent("receipts")
  void send(SendReceipt receipt, TaskContext task) {
    jdbc.update("insert into receipts (order_id, customer) values (?, ?)",
        receipt.id(), receipt.customer());
  }
}
