package dev.outrider.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TaskStatus;
import dev.outrider.TaskStatus.State;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.json.Jackson2Codec;
import dev.outrider.test.InMemoryOutbox;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.support.TransactionTemplate;

class TaskLookupTest {
  private static final Instant AT = Instant.parse("2040-02-03T04:05:06.000789Z");
  private static final String TEXT = "김 🎉 é";

  @Test
  void theFakeFindsTasks() {
    checkWaitingTasks(new InMemoryOutbox());
  }

  @ParameterizedTest
  @EnumSource
  void findsTheTasksOfItsTransaction(Server server) {
    TestDatabase db = TestDatabase.shared(server);
    db.transactions().executeWithoutResult(transaction -> {
      transaction.setRollbackOnly();
      Outbox outbox = outbox(db.dataSource());
      checkWaitingTasks(outbox);

      outbox.enqueue(Task.of("Lookup", null).unique("running"));
      db.jdbc().update("update outbox_tasks set status = 'RUNNING', claimed_by = 'w' where task_type = 'Lookup' and unique_key = 'running'");
      outbox.replace(Task.of("Lookup", null).unique("running"));
      outbox.cancel("Lookup", "running");
      assertThat(outbox.findTaskByKey("Lookup", "running")).map(TaskStatus::state).hasValue(State.CANCEL_REQUESTED);
    });
  }

  private static void checkWaitingTasks(Outbox outbox) {
    UUID first = UUID.randomUUID();
    UUID second = UUID.randomUUID();
    Task task = Task.of("Lookup", null).unique(TEXT);
    outbox.enqueue(task.id(first));
    assertThat(outbox.findTask(first)).hasValue(new TaskStatus(first, State.QUEUED, 0, null, null, null));
    outbox.replace(task.id(second).availableAt(AT));
    assertThat(outbox.findTask(first)).isEmpty();
    assertThat(outbox.findTaskByKey("Lookup", TEXT)).hasValue(new TaskStatus(second, State.SCHEDULED, 0, AT, null, null));
    outbox.cancel("Lookup", TEXT);
    assertThat(outbox.findTaskByKey("Lookup", TEXT)).isEmpty();
    assertThat(outbox.findTask(second)).hasValue(new TaskStatus(second, State.CANCELED, 0, AT, null, null));

    outbox.enqueue(task.id(first));
    assertThat(outbox.stopTask(first)).isTrue();
    assertThat(outbox.stopTask(first)).isFalse();
    assertThat(outbox.findTask(first)).map(TaskStatus::state).hasValue(State.CANCELED);
    assertThat(outbox.enqueue(task.id(UUID.randomUUID()))).isTrue();
    assertThat(outbox.stopTaskByKey("Lookup", TEXT)).isTrue();
    assertThat(outbox.stopTaskByKey("Lookup", TEXT)).isFalse();
  }

  @ParameterizedTest
  @EnumSource
  void findsAndCancelsAFailedTaskByTheKeyThatItFreed(Server server) {
    TestDatabase db = TestDatabase.shared(server);
    Outbox outbox = outbox(db.dataSource());
    db.transactions().executeWithoutResult(transaction -> {
      outbox.enqueue(Task.of("Freed", null).unique("k"));
      db.jdbc().update("update outbox_tasks set status = 'FAILED', failed_key = 'k', unique_key = null where task_type = 'Freed'");
      assertThat(outbox.findTaskByKey("Freed", "k")).map(TaskStatus::state).hasValue(State.FAILED);
      assertThat(outbox.cancel("Freed", "k")).isTrue();
      assertThat(outbox.cancel("Freed", "k")).isFalse();
      transaction.setRollbackOnly();
    });
  }

  @ParameterizedTest
  @EnumSource
  void needsOnlyThePrintedGrant(Server server) {
    UUID id = UUID.randomUUID();
    String user = "app_" + Long.toHexString(id.getLeastSignificantBits());
    var admin = TestDatabase.shared(server).jdbc();
    admin.execute("create user " + user);
    try (TestDatabase db = TestDatabase.empty(server)) {
      db.migrate("--set", "tasks");
      db.transactions().executeWithoutResult(transaction ->
          outbox(db.dataSource()).enqueue(Task.of("T", null).id(id).unique(7).once().availableAt(AT)));
      Outbox app = outbox(new DriverManagerDataSource(db.jdbcUrl().replaceFirst("user=.*", "user=" + user)));
      grant(db, user, "tasks");
      assertThatThrownBy(() -> app.findTask(id))
          .isInstanceOf(DataAccessException.class).hasMessageContaining("outrider migrate grants --with task-lookup");

      grant(db, user, "task-lookup");
      db.jdbc().update("update outbox_tasks set attempts = 2, error = ?", TEXT);
      assertThat(app.findTask(id)).hasValue(new TaskStatus(id, State.RETRYING, 2, AT, TEXT, null));
      db.jdbc().update("update outbox_tasks set status = 'DONE', result = ?", TEXT);
      assertThat(app.findTaskByKey("T", 7)).hasValue(new TaskStatus(id, State.COMPLETED, 2, AT, null, TEXT));
    } finally {
      admin.execute("drop user " + user);
    }
  }

  @ParameterizedTest
  @EnumSource
  void stopsARunningTaskWithThePrintedGrants(Server server) {
    UUID id = UUID.randomUUID();
    String user = "app_" + Long.toHexString(id.getLeastSignificantBits());
    var admin = TestDatabase.shared(server).jdbc();
    admin.execute("create user " + user);
    try (TestDatabase db = TestDatabase.empty(server)) {
      db.migrate("--set", "tasks");
      grant(db, user, "tasks");
      var source = new DriverManagerDataSource(db.jdbcUrl().replaceFirst("user=.*", "user=" + user));
      var transactions = new TransactionTemplate(new DataSourceTransactionManager(source));
      Outbox app = outbox(source);
      transactions.execute(tx -> app.enqueue(Task.of("T", null).id(id).unique(7)));
      transactions.execute(tx -> assertThat(app.enqueue(Task.of("T", null).unique(7))).isFalse());
      db.jdbc().update("update outbox_tasks set status = 'RUNNING', claimed_by = 'w'");
      transactions.execute(tx -> assertThat(app.stopTaskByKey("T", 7)).isTrue());
      assertThatThrownBy(() -> transactions.execute(tx -> app.stopTask(id))).hasMessageContaining("--with task-lookup");

      grant(db, user, "task-lookup");
      assertThat(app.findTask(id)).map(TaskStatus::state).hasValue(State.CANCEL_REQUESTED);
      assertThatThrownBy(() -> app.stopTask(id)).hasMessageContaining("Outbox.stopTask");
      transactions.execute(tx -> assertThat(app.stopTask(id)).isTrue());
    } finally {
      admin.execute("drop user " + user);
    }
  }

  private static void grant(TestDatabase db, String user, String feature) {
    TestDatabase.outrider("migrate", "grants", "--db", db.dsn(), "--tasks", "--role", "app=" + user, "--with", feature)
        .lines().filter(line -> line.startsWith("grant")).forEach(db.jdbc()::execute);
  }

  private static Outbox outbox(DataSource dataSource) {
    return new JdbcOutbox(new Database(dataSource, null), new Jackson2Codec());
  }
}
