package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

@ExtendWith(OutputCaptureExtension.class)
class BypassedOutboxTest extends Applications {
  @Test
  void rowsThatAnotherSchemaLeavesBehindAreReported(CapturedOutput output) {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      application(db.dataSource(), "outrider.embedded.enabled=false").run(context -> enqueue(db, context, Task.of("Quick", "{}")));

      application(db.dataSource(), "outrider.schema=public").withBean(Jobs.class).run(context -> assertThat(context).hasNotFailed());
      assertThat(output).doesNotContain("does not deliver them");

      application(db.dataSource(), "outrider.schema=outrider").withBean(Jobs.class).run(context -> assertThat(context).hasNotFailed());
      assertThat(output).contains("\"public\".\"outbox_tasks\" has rows").doesNotContain("\"outbox_events\" has rows");
    }
  }
}
