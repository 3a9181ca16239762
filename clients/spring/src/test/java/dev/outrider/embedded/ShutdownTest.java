package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.Outbox;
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
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.LazyInitializationBeanFactoryPostProcessor;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.support.GenericApplicationContext;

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

  /** Stops in the phase of a web server's graceful shutdown, once its request has ended. */
  static class OpenRequest implements SmartLifecycle {
    final CompletableFuture<Void> ended = new CompletableFuture<>();

    @Override
    public void start() {}

    @Override
    public void stop() {
      ended.join();
    }

    @Override
    public boolean isRunning() {
      return true;
    }

    @Override
    public int getPhase() {
      return DEFAULT_PHASE - 1024;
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

  @Test
  void stopsTasksButRelaysEventsWhileTheWebServerWaits() throws Exception {
    var request = new OpenRequest();
    Path events = directory.resolve("events.log");
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      var application = application(db, "1h", "200ms").withBean(OpenRequest.class, () -> request);
      Files.writeString(directory.resolve("outrider.yaml"), "destinations: [{name: all, log: {file: " + events + "}}]");
      final var otherChildren = children();
      application.run(context -> {
        CompletableFuture<Void> closed;
        try {
          enqueue(db, context, Task.of("Throws", null));
          until(handlers.started::tryAcquire);
          closed = CompletableFuture.runAsync(context::close, work -> new Thread(work).start());
          until(() -> tasks(db).contains("Throws PENDING 0"));
          for (String type : List.of("SameChild", "RestartedChild")) {
            if (type.equals("RestartedChild")) {
              ProcessHandle child = children().stream().filter(each -> !otherChildren.contains(each)).findAny().orElseThrow();
              child.destroyForcibly();
              child.onExit().join();
            }
            db.transactions().execute(status -> context.getBean(Outbox.class).publish("order", 1, type, "{}"));
            until(() -> Files.readString(events).contains(type));
          }
        } finally {
          request.ended.complete(null);
        }
        assertThat(closed).succeedsWithin(Duration.ofMinutes(2));
      });
      assertThat(handlers.started.availablePermits()).as("handlers that started during the shutdown").isZero();
      assertThat(tasks(db)).containsExactly("Throws PENDING 0");
    }
  }

  @Test
  void runsTasksAfterARestartAndAfterAChildContextHasClosed() throws Exception {
    handlers.release.countDown();
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      application(db, "1h", "1h").withInitializer(context -> context.addBeanFactoryPostProcessor(
          new LazyInitializationBeanFactoryPostProcessor())).run(context -> {
            context.getBean(EmbeddedOutrider.class).stopTasks();
            context.stop();
            context.start();
            try (var child = new GenericApplicationContext(context.getSourceApplicationContext())) {
              child.refresh();
            }
            enqueue(db, context, Task.of("Throws", null));
            until(() -> tasks(db).contains("Throws DONE 1"));
          });
    }
  }

  @Test
  @EnabledIfEnvironmentVariable(named = "OUTRIDER_TEST_SHIPPED", matches = ".+", disabledReason = "make test-spring-shutdown runs it alone")
  @ExtendWith(OutputCaptureExtension.class)
  void stopsInTimeWithTheDefaults(CapturedOutput log) throws Exception {
    try (var db = TestDatabase.empty(Server.MYSQL)) {
      var application = application(db.dataSource()).withBean(Handlers.class, () -> handlers);
      application.run(context -> {
        enqueue(db, context, Task.of("Throws", null));
        until(handlers.started::tryAcquire);
      });
      assertThat(tasks(db)).containsExactly("Throws PENDING 0");
      assertThat(log).doesNotContain("failed", "did not stop in time");

      handlers.release.countDown();
      application.run(context -> until(() -> tasks(db).contains("Throws DONE 1")));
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
