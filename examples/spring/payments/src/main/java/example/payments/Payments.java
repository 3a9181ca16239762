package example.payments;

import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.task.OnTaskFailed;
import dev.outrider.task.TaskContext;
import dev.outrider.task.TaskFailure;
import dev.outrider.task.TaskHandler;
import dev.outrider.task.TaskOutcome;
import java.math.BigDecimal;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

/** Charges a card for each order, and tells the customer the result once. */
@RestController
class Payments {
  record ChargeCard(long orderId, BigDecimal total) {}

  record TellCustomer(long orderId, String status) {}

  private final JdbcClient jdbc;
  private final TransactionTemplate transaction;
  private final Outbox outbox;
  private final Provider provider;

  Payments(JdbcClient jdbc, TransactionTemplate transaction, Outbox outbox, Provider provider) {
    this.jdbc = jdbc;
    this.transaction = transaction;
    this.outbox = outbox;
    this.provider = provider;
  }

  @PostMapping("/payments")
  @Transactional
  void pay(@RequestParam long order, @RequestParam BigDecimal total) {
    String insert = "insert into payments (order_id) values (?) on conflict do nothing";
    if (jdbc.sql(insert).param(order).update() == 1) {
      outbox.enqueue(Task.of(new ChargeCard(order, total)).unique(order));
    }
  }

  @TaskHandler
  TaskOutcome charge(ChargeCard card, TaskContext task) {
    String status = jdbc.sql("select status from payments where order_id = ?")
        .param(card.orderId()).query(String.class).single();
    if (!status.equals("PENDING")) { // after a redrive, the customer already has an answer
      return TaskOutcome.complete();
    }
    // A declined card is a result, so it completes the task, and needs no operator.
    settle(card.orderId(), provider.charge(task.id(), card) ? "PAID" : "FAILED");
    return TaskOutcome.complete();
  }

  @OnTaskFailed("ChargeCard")
  void chargeFailed(TaskFailure failure) {
    // After a timeout or a crash, the provider may have charged the card, or may still do so.
    boolean charged = failure.mayHaveRun() && !provider.cancel(failure.id());
    settle(Long.parseLong(failure.key()), charged ? "PAID" : "FAILED");
  }

  /** Records the first result of a payment together with the message for the customer. */
  private void settle(long order, String status) {
    String update = "update payments set status = ? where order_id = ? and status = 'PENDING'";
    transaction.executeWithoutResult(_ -> {
      if (jdbc.sql(update).params(status, order).update() == 1) {
        outbox.enqueue(Task.of(new TellCustomer(order, status)));
      }
    });
  }

  @TaskHandler
  void tell(TellCustomer message, TaskContext task) {
    provider.mail(task.id(), message);
  }
}
