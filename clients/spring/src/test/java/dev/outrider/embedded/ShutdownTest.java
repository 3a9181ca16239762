package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.task.TaskHandler;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

/** Tests what the shutdown of an application does to the tasks that it is running. */
class ShutdownTest extends Applications {
  private final Handlers handlers = new Handlers();

  static class Handlers {
    final Semaphore started = new Semaphore(0);
    final CountDownLatch release = new CountDownLatch(1);

    @TaskHandler("Throws")
    void throwsIfInterrupted() throws InterruptedException {
      started.release();
      release.await();
    }

    @TaskHandler("Returns")
    void returnsIfInterrupted() {
      try {
        throwsIfInterrupted();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /** With these settings, a task that has used an attempt or waits for a retry does not run again. */
  private ApplicationContextRunner application(TestDatabase db, String softTimeout, String shutdownWait) throws Exception {
    Path file = Files.writeString(directory.resolve("outrider.yaml"), "relay: {soft_timeout: " + softTimeout + "}\n");
    return application(db.dataSource(), "outrider.embedded.file=" + file, "outrider.tasks.shutdown-wait=" + shutdownWait,
        "outrider.worker.concurrency=2", "outrider.worker.max-attempts=1", "outrider.worker.retry-delay=1h")
        .withBean(Handlers.class, () -> handlers);
  }

  private static List<String> tasks(TestDatabase db) {
    return db.jdbc().queryForList("select concat(task_type, ' ', status, ' ', attempts) from outbox_tasks order by id", String.class);
  }

  @Test
  void completesAHandlerThatReturnsWithinTheWait() throws Exception {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      application(db, "1ms", "1h").run(context -> {
        assertThat(context.getBean(EmbeddedOutrider.class).configuration()).doesNotContain("soft_timeout: 1ms");
        enqueue(db, context, Task.of("Throws", null));
        until(handlers.started::tryAcquire);
        var closed = CompletableFuture.runAsync(context::close, work -> new Thread(work).start());
        assertThat(closed).as("the shutdown, after the file's soft_timeout").failsWithin(Duration.ofSeconds(1));
        handlers.release.countDown();
        assertThat(closed).succeedsWithin(Duration.ofMinutes(2));
      });
      assertThat(tasks(db)).containsExactly("Throws DONE 1");
    }
  }

  @ParameterizedTest
  @CsvSource({"POSTGRES, 1h, 0", "MYSQL, 1h, 200ms", "POSTGRES, 200ms, ''"})
  @ExtendWith(OutputCaptureExtension.class)
  void interruptsTheHandlersAfterTheWait(Server server, String softTimeout, String shutdownWait, CapturedOutput log) throws Exception {
    try (var db = TestDatabase.empty(server)) {
      var application = application(db, softTimeout, shutdownWait);
      application.run(context -> {
        if (shutdownWait.isEmpty()) {
          assertThat(context.getBean(EmbeddedOutrider.class).configuration()).contains("soft_timeout: " + softTimeout);
        }
        enqueue(db, context, Task.of("Throws", null));
        enqueue(db, context, Task.of("Returns", null));
        until(() -> handlers.started.tryAcquire(2));
      });
      assertThat(tasks(db)).containsExactly("Throws PENDING 0", "Returns DONE 1");
      assertThat(log).doesNotContain("failed", "did not stop in time");

      handlers.release.countDown();
      application.run(context -> until(() -> tasks(db).contains("Throws DONE 1")));
    }
  }
}
