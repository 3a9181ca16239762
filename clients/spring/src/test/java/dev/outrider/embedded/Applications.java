package dev.outrider.embedded;

import static org.awaitility.Awaitility.await;

import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.autoconfigure.OutriderAutoConfiguration;
import dev.outrider.autoconfigure.OutriderEmbeddedAutoConfiguration;
import dev.outrider.autoconfigure.OutriderMigrationAutoConfiguration;
import dev.outrider.autoconfigure.OutriderTaskAutoConfiguration;
import dev.outrider.task.TaskContext;
import dev.outrider.task.TaskHandler;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import javax.sql.DataSource;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;

/** Runs applications that have a child process and no web server. */
abstract class Applications {
  @TempDir Path directory;

  static class Jobs {
    final List<String> done = new CopyOnWriteArrayList<>();
    final CountDownLatch release = new CountDownLatch(1);

    @TaskHandler("Quick")
    void quick(TaskContext task) {
      done.add(task.aggregateId());
    }

    @TaskHandler("Slow")
    void slow() throws InterruptedException {
      release.await();
    }

    @TaskHandler(value = "Tick", every = "1s")
    void tick() {
      done.add("tick");
    }
  }

  ApplicationContextRunner application() {
    return new ApplicationContextRunner()
        .withConfiguration(AutoConfigurations.of(OutriderAutoConfiguration.class, OutriderTaskAutoConfiguration.class,
            OutriderMigrationAutoConfiguration.class, OutriderEmbeddedAutoConfiguration.class))
        .withPropertyValues("outrider.embedded.binary=" + TestDatabase.environment("OUTRIDER_BIN"), "outrider.embedded.directory=" + directory,
            "outrider.migrations.enabled=true", "spring.datasource.url=jdbc:unused:");
  }

  ApplicationContextRunner application(DataSource dataSource, String... properties) {
    return application().withBean(DataSource.class, () -> dataSource, definition -> definition.setDestroyMethodName("")).withPropertyValues(properties);
  }

  static void until(Callable<Boolean> condition) {
    await().atMost(Duration.ofMinutes(2)).pollInterval(Duration.ofMillis(20)).until(condition);
  }

  static void enqueue(TestDatabase db, ApplicationContext context, Task task) {
    db.transactions().executeWithoutResult(status -> context.getBean(Outbox.class).enqueue(task));
  }

  static List<ProcessHandle> children() {
    return ProcessHandle.current().children()
        .filter(child -> child.info().arguments().map(List::of).orElse(List.of()).contains("embedded")).toList();
  }
}
