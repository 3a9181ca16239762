package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.autoconfigure.OutriderEmbeddedAutoConfiguration;
import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.Table;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

/** An application that only consumes. */
@ExtendWith(OutputCaptureExtension.class)
class InboxRetentionTest extends Applications {
  @ParameterizedTest
  @EnumSource(names = {"POSTGRES", "MYSQL"})
  void theChildCleansTheInboxWithoutAnOutbox(Server server, CapturedOutput output) {
    try (var db = TestDatabase.empty(server)) {
      db.migrate("--set", "inbox");
      db.jdbc().update("insert into inbox_events (consumer, event_id) values ('billing', 'old'), ('billing', 'new')");
      db.jdbc().update("update inbox_events set handled_at = handled_at - interval '90' day where event_id = 'old'");
      application(db.dataSource(), "outrider.migrations.sets=inbox,ops", "outrider.retention.inbox=30d").run(context -> {
        assertThat(output).doesNotContain("WARN");
        until(() -> db.jdbc().queryForList("select event_id from inbox_events", String.class).equals(List.of("new")));
        assertThat(context.getBean(Database.class).exists(Table.EVENTS)).isFalse();
      });
    }
  }

  @Test
  void thePlainStarterWarnsThatItCleansNothing(CapturedOutput output) {
    new ApplicationContextRunner().withUserConfiguration(OutriderEmbeddedAutoConfiguration.class)
        .withPropertyValues("outrider.retention.inbox=30d").run(context -> assertThat(context).hasNotFailed());
    assertThat(output).contains("outrider.retention.inbox has no effect");
  }

  @ParameterizedTest
  @ValueSource(strings = {"outrider.retention.inbox=soon", "outrider.embedded.binary=absent", "outrider.migrations.enabled=false"})
  void aChildThatCannotStartIsAWarning(String fault, CapturedOutput output) {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      application(db.dataSource(), "outrider.migrations.sets=inbox", "outrider.retention.inbox=30d", fault)
          .run(context -> assertThat(context).hasNotFailed());
      assertThat(output).contains("inbox is not cleaned until the next start");
    }
  }
}
