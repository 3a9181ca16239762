package dev.outrider.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.tuple;

import dev.outrider.Event;
import dev.outrider.InvalidMessageException;
import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.json.Jackson2Codec;
import dev.outrider.test.DatabaseMessages;
import dev.outrider.test.InMemoryOutbox;
import dev.outrider.test.RecordedEvent;
import dev.outrider.test.RecordedMessages;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.BiConsumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;

class JdbcOutboxTest {
  record Placed(int total) {}

  private static final Jackson2Codec CODEC = new Jackson2Codec();

  @ParameterizedTest
  @EnumSource
  void storesEveryFieldUnchanged(Server server) {
    String text = "C:\\new\\x41 '\"? 🎉 주문";
    byte[] bytes = new byte[256];
    for (int i = 0; i < bytes.length; i++) {
      bytes[i] = (byte) i;
    }
    Instant at = Instant.parse("2040-01-02T03:04:05.000006Z");
    rolledBack(server, (outbox, messages) -> {
      List<UUID> ids = outbox.publishAll(List.of(
          Event.of(text, text, text, text).key(text + 1).header(text, text + "\n").availableAt(at.minusNanos(1)),
          Event.of("a", 1, "Binary", bytes).contentType("image/png").unordered().delay(Duration.ofDays(2)),
          Event.of("a", 2, "Empty", null)));
      List<RecordedEvent> events = messages.events();
      assertThat(events).map(RecordedEvent::getId).isEqualTo(ids);
      assertThat(events).map(RecordedEvent::getKey).containsExactly(text + 1, "", "2");
      assertThat(messages).hasEvent(text, text, text, text).hasEvent("a", 1, "Binary", bytes).hasEvent("a", 2, "Empty", null);
      assertThat(events.get(0).getHeaders()).isEqualTo(Map.of(text, text + "\n"));
      assertThat(events.get(0).getAvailableAt()).isEqualTo(at);
      assertThat(events.get(1).getContentType()).isEqualTo("image/png");
      assertThat(Duration.between(Instant.now(), events.get(1).getAvailableAt()).toHours()).isBetween(47L, 48L);
      assertThat(events.get(2).getAvailableAt()).isNull();
    });
  }

  @ParameterizedTest
  @EnumSource
  void countsNewTasksWithFoundAndChangedRows(Server server) {
    for (String option : List.of("&useAffectedRows=false", "&useAffectedRows=true&useServerPrepStmts=true")) {
      var dataSource = new DriverManagerDataSource(TestDatabase.shared(server).jdbcUrl() + option);
      var database = new Database(dataSource, null);
      var outbox = new JdbcOutbox(database, CODEC);
      Task task = Task.of(new Placed(1));
      new TransactionTemplate(new JdbcTransactionManager(dataSource)).executeWithoutResult(status -> {
        status.setRollbackOnly();
        assertThat(outbox.enqueue(task.unique(1).once())).isTrue();
        assertThat(outbox.enqueue(task.unique(1))).isFalse();
        assertThat(outbox.enqueueAll(List.of(task.unique(1), task.unique(2), task.unique(2), task))).isEqualTo(2);
        assertThat(new DatabaseMessages(database, CODEC).tasks(Placed.class)).hasSize(3);
      });
    }
  }

  @ParameterizedTest
  @EnumSource(names = {"MYSQL", "MARIADB"})
  void duplicateLocksOnlyItsKey(Server server) {
    var other = new JdbcTemplate(new DriverManagerDataSource(
        TestDatabase.shared(server).jdbcUrl() + "&sessionVariables=innodb_lock_wait_timeout=1"));
    other.update("insert into outbox_tasks (task_type, unique_key) values ('Lock', '🎉'), ('Lock', 'done')");
    Task task = Task.of("Lock", null);
    try {
      rolledBack(server, (outbox, messages) -> {
        assertThat(outbox.enqueueAll(List.of(task.unique("x"), task.unique("🎉"), task.unique("x")))).isEqualTo(1);
        other.update("insert into outbox_tasks (task_type) values ('Lock')");
        other.update("update outbox_tasks set status = 'DONE' where task_type = 'Lock' and unique_now = 'done.'");
        assertThat(outbox.enqueue(task.unique("done"))).isTrue();
      });
    } finally {
      other.update("delete from outbox_tasks where task_type = 'Lock'");
    }
  }

  @ParameterizedTest
  @EnumSource(names = {"MYSQL", "MARIADB"})
  void uniqueKeysNeedNotBeReadable(Server server) {
    var db = TestDatabase.shared(server);
    String user = db.name().substring(0, 30);
    db.jdbc().execute("create user " + user);
    try {
      db.jdbc().execute("grant insert, select (asked), update on outbox_tasks to " + user);
      var dataSource = new DriverManagerDataSource(db.jdbcUrl().replaceFirst("user=.*", "user=" + user));
      var outbox = new JdbcOutbox(new Database(dataSource, null), CODEC);
      new TransactionTemplate(new JdbcTransactionManager(dataSource)).executeWithoutResult(status -> {
        status.setRollbackOnly();
        assertThat(outbox.enqueueAll(Collections.nCopies(2, Task.of("T", null).unique("k")))).isEqualTo(1);
        assertThatThrownBy(() -> outbox.cancel("T", "k")).hasMessageContaining("outrider migrate grants");
      });
    } finally {
      db.jdbc().execute("drop user " + user);
    }
  }

  @ParameterizedTest
  @EnumSource
  void cancelsMovesAndReplacesTasks(Server server) {
    rolledBack(server, JdbcOutboxTest::changeTasks);
  }

  @Test
  void inMemoryOutboxChangesTasksAlike() {
    var outbox = new InMemoryOutbox();
    changeTasks(outbox, outbox);
  }

  private static void changeTasks(Outbox outbox, RecordedMessages messages) {
    Instant at = Instant.parse("2040-01-02T03:04:05.000006Z");
    Task task = Task.of("T", null);
    outbox.enqueueAll(List.of(task.unique("canceled"), task.unique("moved").group("🎉").priority(1)));
    assertThat(List.of(
        outbox.replace(task.unique(7).delay(Duration.ofHours(1))),
        outbox.replace(Task.of("T", new Placed(2)).unique(7).priority(-2).header("a", "b")),
        outbox.move("T", "moved", Duration.ofDays(1)), outbox.move("T", "moved"), outbox.move("T", "moved"),
        outbox.move("T", "moved", at), outbox.cancel("T", "canceled"))).containsOnly(true);
    assertThat(List.of(outbox.cancel("T", "canceled"), outbox.move("T", "canceled"))).containsOnly(false);
    assertThat(messages.tasks()).extracting("uniqueKey", "group", "priority", "availableAt")
        .containsExactly(tuple("moved", "🎉", 1, at), tuple("7", null, -2, null));
    assertThat(messages.tasks().get(1).payload(Placed.class)).isEqualTo(new Placed(2));
  }

  @ParameterizedTest
  @EnumSource(names = {"POSTGRES", "MYSQL"})
  void outdatedTableNamesTheCheck(Server server) {
    try (var db = TestDatabase.empty(server)) {
      db.migrate("--set", "tasks", "--to", "1");
      var outbox = new JdbcOutbox(new Database(db.dataSource(), null), CODEC);
      assertThatThrownBy(() -> outbox.findTaskByKey("T", "k")).hasMessageContaining("outrider migrate status --set tasks");
    }
  }

  @ParameterizedTest
  @EnumSource
  void refusalLeavesTheTransactionUsable(Server server) {
    rolledBack(server, (outbox, messages) -> {
      Event event = Event.of("order", 1, new Placed(7));
      assertThatThrownBy(() -> outbox.publishAll(List.of(event, event.header("ID", "x"))))
          .isInstanceOf(InvalidMessageException.class).hasMessageStartingWith("event 1: headers");
      outbox.publish(event);
      assertThat(messages.events(Placed.class)).containsExactly(new Placed(7));
    });
  }

  @Test
  void splitsABatchAtTheParameterLimit() {
    rolledBack(Server.POSTGRES, (outbox, messages) -> {
      List<UUID> ids = outbox.publishAll(Collections.nCopies(13_108, Event.of("a", 1, "T", null)));
      assertThat(messages.events()).map(RecordedEvent::getId).isEqualTo(ids);
    });
  }

  @ParameterizedTest
  @EnumSource
  void missingTableNamesTheCommand(Server server) {
    TestDatabase db = TestDatabase.shared(server);
    var outbox = new JdbcOutbox(new Database(db.dataSource(), db.name() + "_absent"), CODEC);
    assertThatThrownBy(() -> db.transactions().execute(status -> outbox.enqueue(Task.of("T", null))))
        .isInstanceOf(DataAccessException.class).hasMessageContaining("outrider migrate up --set tasks");
  }

  @Test
  void quotesTheSchemaForTheShell() {
    TestDatabase db = TestDatabase.shared(Server.POSTGRES);
    Map.of("absent_1", "absent_1", "Bob's $app", "'Bob'\\''s $app'").forEach((schema, word) -> {
      var outbox = new JdbcOutbox(new Database(db.dataSource(), schema), CODEC);
      assertThatThrownBy(() -> db.transactions().execute(status -> outbox.enqueue(Task.of("T", null))))
          .hasMessageContaining("--schema " + word + ";");
    });
  }

  @Test
  void refusesWritesThatWouldNotBeAtomic() {
    TestDatabase db = TestDatabase.shared(Server.POSTGRES);
    var outbox = new JdbcOutbox(new Database(new TransactionAwareDataSourceProxy(db.dataSource()), null), CODEC);
    assertRefused(outbox, "requires a transaction");

    TransactionTemplate template = db.transactions();
    template.executeWithoutResult(status -> {
      status.setRollbackOnly();
      assertThat(outbox.enqueue(Task.of("T", null))).isTrue();
    });
    template.setReadOnly(true);
    template.executeWithoutResult(status -> assertRefused(outbox, "read-only"));
    template.setPropagationBehavior(TransactionDefinition.PROPAGATION_SUPPORTS);
    template.executeWithoutResult(status -> assertRefused(outbox, "requires a transaction"));

    new TransactionTemplate(new JdbcTransactionManager(new DriverManagerDataSource(db.jdbcUrl()))).executeWithoutResult(status -> {
      assertRefused(outbox, "does not include Outrider's DataSource. One JDBC transaction must contain both");
      new JdbcTemplate(db.dataSource()).execute("select 1"); // binds a connection in autocommit mode
      assertRefused(outbox, "does not include Outrider's DataSource");
    });
  }

  private static void assertRefused(Outbox outbox, String reason) {
    assertThatThrownBy(() -> outbox.publish("order", 1, new Placed(1)))
        .isInstanceOf(IllegalTransactionStateException.class).hasMessageContaining(reason);
    assertThatThrownBy(() -> outbox.enqueue(Task.of("T", null))).hasMessageContaining(reason);
  }

  private static void rolledBack(Server server, BiConsumer<Outbox, RecordedMessages> test) {
    TestDatabase db = TestDatabase.shared(server);
    var database = new Database(db.dataSource(), null);
    var messages = new DatabaseMessages(database, CODEC);
    messages.clear();
    db.transactions().executeWithoutResult(status -> {
      test.accept(new JdbcOutbox(database, CODEC), messages);
      status.setRollbackOnly();
    });
    assertThat(messages).hasNoEvents();
  }
}
