package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.jdbc.Table;
import dev.outrider.task.TaskHandler;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class CommitSignalTest extends Applications {
  static class Unscheduled {
    @TaskHandler("Quick")
    void quick() {}
  }

  /** Polls are a minute apart, so four tasks in succession finish in time only with signals. */
  @Test
  void wakesTheChildAndItsReplacement() throws Exception {
    Path file = Files.writeString(directory.resolve("outrider.yaml"), "sources: [{name: main, postgres: {busy_poll: 1m}}]");
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      application(db.dataSource(), "outrider.embedded.file=" + file, "outrider.embedded.idle-poll=1m", "outrider.worker.poll=1m")
          .withBean(Unscheduled.class).run(context -> {
            assertThat(context.getBean(EmbeddedOutrider.class).configuration()).contains("idle_poll: 60000ms");
            for (int run = 0; run < 2; run++) {
              until(CommitSignalTest::signaling);
              var tasks = new AtomicInteger();
              until(() -> {
                if (db.jdbc().queryForList("select 1 from outbox_tasks where status <> 'DONE'").isEmpty() && tasks.incrementAndGet() <= 4) {
                  enqueue(db, context, Task.of("Quick", null));
                }
                return tasks.get() > 4;
              });
              var threads = Thread.getAllStackTraces().keySet().stream().filter(CommitSignalTest::signals).toList();
              children().get(0).destroyForcibly();
              until(() -> threads.stream().noneMatch(Thread::isAlive));
              enqueue(db, context, Task.of("Quick", null));
            }
          });
    }
  }

  private static boolean signaling() {
    return Thread.getAllStackTraces().keySet().stream().anyMatch(CommitSignalTest::signals);
  }

  private static boolean signals(Thread thread) {
    return thread.getName().startsWith("outrider-signal");
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void signalsOnlyAfterTheAnnouncement(boolean announces) throws Exception {
    Path input = directory.resolve("input");
    Path binary = Files.writeString(directory.resolve("binary"),
        "#!/bin/sh\nread settings; " + (announces ? "echo signals; " : "") + "echo ready 0; head -n 1 >" + input);
    binary.toFile().setExecutable(true);
    var child = new Child(binary, Map.of(), null, (kind, text) -> {});
    child.awaitStart(Duration.ofMinutes(1));
    child.committed(Table.EVENTS);
    until(() -> !signaling());
    child.stop();
    assertThat(Files.readString(input)).isEqualTo(announces ? "{\"committed\":\"events\"}\n" : "{\"stop\":true}\n");
  }

  @Test
  void combinesCommitsWhileTheChildDoesNotRead() throws Exception {
    var sent = new AtomicInteger();
    var pipe = new Semaphore(0);
    var signal = new CommitSignal(() -> {
      sent.incrementAndGet();
      pipe.acquireUninterruptibly();
    });
    final Thread thread = Child.inBackground("sender", signal);
    signal.request();
    until(() -> sent.get() == 1);
    for (int i = 0; i < 1000; i++) {
      signal.request();
    }
    pipe.release(1001);
    until(() -> sent.get() > 1 && thread.getState() == Thread.State.WAITING);
    thread.interrupt();
    thread.join();
    assertThat(sent).hasValue(2);
  }
}
