package dev.outrider.readme;

import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.task.TaskHandler;
import org.springframework.transaction.annotation.Transactional;

/** The example of the README. It is only compiled; a layout test compares the two. */
class Shop {
  private final Outbox outbox;
  private final Orders orders;
  private final Mail mail;

  Shop(Outbox outbox, Orders orders, Mail mail) {
    this.outbox = outbox;
    this.orders = orders;
    this.mail = mail;
  }

  @Transactional
  public void place(Order order) {
    orders.save(order);
    outbox.publish("order", order.id(), new OrderPlaced(order.id()));
    outbox.enqueue(Task.of(new SendReceipt(order.id())));
  }

  @TaskHandler
  void send(SendReceipt receipt) {
    mail.sendReceipt(receipt.orderId());
  }

  record Order(long id) {}

  record OrderPlaced(long orderId) {}

  record SendReceipt(long orderId) {}

  interface Orders {
    void save(Order order);
  }

  interface Mail {
    void sendReceipt(long orderId);
  }
}
