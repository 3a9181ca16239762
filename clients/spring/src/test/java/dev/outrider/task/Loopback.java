package dev.outrider.task;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.PayloadCodec;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.JdbcOutbox;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;

/** Enqueues a task, and runs the stored row with the handlers of one bean. */
final class Loopback {
  private final TestDatabase database = TestDatabase.shared(TestDatabase.Server.POSTGRES);
  private final TaskHandlers handlers;
  private final JdbcOutbox outbox;

  Loopback(Object bean, PayloadCodec codec) {
    var beans = new DefaultListableBeanFactory();
    beans.registerSingleton("handlers", bean);
    handlers = new TaskHandlers(beans, codec);
    handlers.afterSingletonsInstantiated();
    outbox = new JdbcOutbox(new Database(database.dataSource(), null), codec, JdbcOutbox.Options.DEFAULT, () -> null,
        (task, body) -> handlers.check((Task) task, body));
  }

  TaskHandlers handlers() {
    return handlers;
  }

  void deliver(Task task) {
    database.transactions().executeWithoutResult(status -> {
      status.setRollbackOnly();
      outbox.enqueue(task);
      var row = database.jdbc().queryForMap("select task_type, payload from outbox_tasks where id = lastval()");
      TaskOutcome outcome = handlers.run(TaskContext.of((String) row.get("task_type")), row.get("payload"));
      assertThat(outcome.isComplete()).as("%s", outcome).isTrue();
    });
  }
}
