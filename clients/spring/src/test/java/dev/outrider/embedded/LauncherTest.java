package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.task.TaskHandler;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

@ExtendWith(OutputCaptureExtension.class)
class LauncherTest extends Applications {
  static class Broken {
    volatile boolean repaired;

    @TaskHandler("Send")
    void send() {
      if (!repaired) {
        throw new IllegalStateException("the key has expired");
      }
    }
  }

  private static String run(Path launcher, String... arguments) throws Exception {
    Process process = new ProcessBuilder(Stream.concat(Stream.of(launcher.toString()), Stream.of(arguments)).toList()).redirectErrorStream(true).start();
    String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    assertThat(process.waitFor()).as(output).isZero();
    return output;
  }

  @Test
  void redrivesAFailedTask(CapturedOutput log) throws Exception {
    Path launcher = new Binary(null, directory).privateDirectory().resolve("outriderctl-shop");
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      application(db.dataSource(), "spring.application.name=shop", "outrider.worker.max-attempts=1").withBean(Broken.class).run(context -> {
        enqueue(db, context, Task.of("Send", null));
        until(() -> !db.jdbc().queryForList("select 1 from outbox_tasks where status = 'FAILED'").isEmpty());
        until(() -> log.toString().contains("retry or skip it; see: " + launcher + " failures"));
        assertThat(Files.getPosixFilePermissions(launcher.getParent())).isEqualTo(PosixFilePermissions.fromString("rwx------"));
        assertThat(run(launcher, "failures")).contains("the key has expired");

        context.getBean(Broken.class).repaired = true;
        String token = run(launcher, "redrive", "--all", "--dry-run").replaceFirst("(?s).*--token (\\S+).*", "$1");
        run(launcher, "redrive", "--token", token, "--reason", "renewed");
        until(() -> !db.jdbc().queryForList("select 1 from outbox_tasks where status = 'DONE'").isEmpty());
        assertThat(run(launcher, "doctor")).contains("worker tasks").doesNotContain("probe-unanswered");
      });
    }
    assertThat(launcher.getParent().toFile().list()).containsExactly("outriderctl-shop");
  }

  @Test
  void startsWithoutIt(CapturedOutput log) throws Exception {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      var application = application(db.dataSource()).withBean(Broken.class);
      application.withPropertyValues("outrider.embedded.launcher=false").run(context -> assertThat(context).hasNotFailed());
      assertThat(directory).isEmptyDirectory();

      Path unwritable = Files.createFile(directory.resolve("file")).resolve("tmp");
      application.withPropertyValues("outrider.embedded.directory=" + unwritable).run(context -> assertThat(context).hasNotFailed());
      assertThat(log).contains("Cannot install the launcher");

      Path link = new Binary(null, directory).privateDirectory();
      Files.createSymbolicLink(link, Files.move(link, directory.resolve("target")));
      application.run(context -> assertThat(context).hasNotFailed());
      assertThat(log).contains("delivery is not affected: " + link + " is a link");
    }
  }
}
