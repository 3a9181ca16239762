package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.Batch;
import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.task.OnTaskFailed;
import dev.outrider.task.TaskContext;
import dev.outrider.task.TaskFailure;
import dev.outrider.task.TaskHandler;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class FailureHandlerTest extends Applications {
  static class Payments {
    final List<String> log = new CopyOnWriteArrayList<>();
    final CountDownLatch release = new CountDownLatch(1);
    volatile TaskContext running;

    @TaskHandler("Charge")
    void charge(TaskContext task) throws InterruptedException {
      running = task;
      release.await();
      log.add("ended in " + task.batch());
    }

    @OnTaskFailed("Charge")
    void failed(TaskFailure failure) {
      log.add(failure.errorClass() + " " + failure.mayHaveRun());
    }
  }

  @ParameterizedTest
  @EnumSource(names = {"POSTGRES", "MYSQL"})
  void startsOnUpgradedTablesAndWaitsForTheLateHandler(Server server) {
    try (var db = TestDatabase.empty(server)) {
      db.migrate("--set", "tasks", "--to", "1");
      var payments = new Payments();
      var application = application(db.dataSource(), "outrider.worker.max-attempts=1", "outrider.worker.types.Charge.timeout=5s")
          .withBean(Payments.class, () -> payments);
      application.withPropertyValues("outrider.migrations.enabled=true").run(context -> {
        db.transactions().execute(status -> context.getBean(Outbox.class).enqueueBatch(Batch.named("김 50%+"), List.of(Task.of("Charge", null))));
        until(() -> payments.running != null && payments.running.isCanceled()); // the child has asked whether the handler still runs
        assertThat(payments.log).isEmpty();
        payments.release.countDown();
        until(() -> payments.log.size() == 2);
        assertThat(payments.log).containsExactly("ended in 김 50%+", "timeout true");
      });
    }
  }
}
