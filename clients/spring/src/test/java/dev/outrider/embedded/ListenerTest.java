package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import com.zaxxer.hikari.HikariDataSource;
import dev.outrider.EventContext;
import dev.outrider.Outbox;
import dev.outrider.OutboxListener;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.autoconfigure.OutriderInboxAutoConfiguration;
import dev.outrider.inbox.Idempotent;
import java.sql.SQLException;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.stream.IntStream;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.context.ApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

class ListenerTest extends Applications {
  record Step(int number) {}

  static class Views {
    private final JdbcTemplate jdbc;

    Views(JdbcTemplate jdbc) {
      this.jdbc = jdbc;
    }

    @OutboxListener(value = "view", from = OutboxListener.From.EARLIEST)
    @Idempotent("view")
    void view(Step step, EventContext event) {
      record(step, event);
      if (step.number() % 3 == 1 && event.attempt() == 1) {
        throw new IllegalStateException("rolls the row back");
      }
    }

    @OutboxListener(value = "audit", from = OutboxListener.From.EARLIEST)
    @Idempotent("audit")
    void audit(Step step, EventContext event) {
      record(step, event);
    }

    private void record(Step step, EventContext event) {
      jdbc.update("insert into seen (name, step) values (?, ?)", event.listener() + event.key(), step.number());
    }
  }

  private static void publish(TestDatabase db, ApplicationContext context, String key, int number) {
    db.transactions().executeWithoutResult(status -> context.getBean(Outbox.class).publish("order", key, new Step(number)));
  }

  @ParameterizedTest
  @EnumSource(names = {"POSTGRES", "MYSQL"})
  void keepsEachKeysOrderThroughFailures(Server server) {
    try (var db = TestDatabase.empty(server)) {
      db.jdbc().execute("create table seen (id serial, name varchar(20), step int)");
      application(db.dataSource(), "outrider.destinations.view.retry.base=10ms").withConfiguration(AutoConfigurations.of(OutriderInboxAutoConfiguration.class))
          .withBean(JdbcTransactionManager.class, db.dataSource()).withBean(Views.class, () -> new Views(db.jdbc())).run(context -> {
            IntStream.range(0, 12).forEach(n -> publish(db, context, n % 2 == 0 ? "A" : "B", n / 2));
            until(() -> db.jdbc().queryForList("select 1 from seen").size() >= 24);
            assertThatIllegalStateException().isThrownBy(context.getBean(EmbeddedOutrider.class)::configuration).withMessageContaining("listener");
          });
      for (String name : List.of("viewA", "viewB", "auditA", "auditB")) {
        assertThat(db.jdbc().queryForList("select step from seen where name = ? order by id", int.class, name)).containsExactly(0, 1, 2, 3, 4, 5);
      }
    }
  }

  @Test
  void idempotentListenerNeedsTheInboxTable() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      application(db.dataSource(), "outrider.migrations.sets=stream,tasks,ops").withConfiguration(AutoConfigurations.of(OutriderInboxAutoConfiguration.class))
          .withBean(JdbcTransactionManager.class, db.dataSource()).withBean(Views.class, () -> new Views(db.jdbc()))
          .run(context -> assertThat(context).getFailure().rootCause().hasMessageContainingAll("inbox_events", "outrider.migrations.sets"));
    }
  }

  /** Each call holds the inbox's connection, and then needs a second one. */
  static class Audited {
    private final DataSource pool;

    Audited(DataSource pool) {
      this.pool = pool;
    }

    @OutboxListener("mail")
    @Idempotent("mail")
    void mail(Step step) throws SQLException {
      audit();
    }

    @OutboxListener("points")
    @Idempotent("points")
    void points(Step step) throws SQLException {
      audit();
    }

    @OutboxListener("search")
    @Idempotent("search")
    void search(Step step) throws SQLException {
      audit();
    }

    private void audit() throws SQLException {
      new JdbcTemplate(pool).execute("select pg_sleep(0.02)");
      try (var second = pool.getConnection(); var statement = second.createStatement()) {
        statement.execute("insert into audits (connections) values (" + pool.unwrap(HikariDataSource.class).getHikariPoolMXBean().getActiveConnections() + ")");
      }
    }
  }

  @Test
  void listenersLeaveConnectionsInThePool() {
    try (var db = TestDatabase.empty(Server.POSTGRES); var pool = new HikariDataSource()) {
      var login = (HikariDataSource) db.dataSource();
      pool.setJdbcUrl(login.getJdbcUrl());
      pool.setUsername(login.getUsername());
      pool.setPassword(login.getPassword());
      db.jdbc().execute("create table audits (connections int)");
      application(pool).withConfiguration(AutoConfigurations.of(OutriderInboxAutoConfiguration.class))
          .withBean(JdbcTransactionManager.class, pool).withBean(Audited.class, () -> new Audited(pool)).run(context -> {
            new TransactionTemplate(context.getBean(JdbcTransactionManager.class)).executeWithoutResult(_ ->
                IntStream.range(0, 40).forEach(n -> context.getBean(Outbox.class).publish("order", "" + n, new Step(n))));
            until(() -> db.jdbc().queryForList("select 1 from audits").size() >= 120);
          });
      assertThat(db.jdbc().queryForObject("select max(connections) from audits", int.class)).isBetween(3, 8);
    }
  }

  /** Holds the first attempt of step 0, and after an interrupt also its cleanup. */
  static class Slow {
    final List<String> log = new CopyOnWriteArrayList<>();
    final Semaphore release = new Semaphore(0);

    @OutboxListener("view")
    void view(Step step, EventContext event) throws InterruptedException {
      log.add(event.key() + step.number() + " attempt " + event.attempt());
      if (log.size() == 1) {
        try {
          release.acquire();
        } catch (InterruptedException e) {
          log.add("interrupted");
          release.acquireUninterruptibly();
          log.add("cleaned up");
          throw e;
        }
      }
    }
  }

  @ParameterizedTest
  @EnumSource(names = {"POSTGRES", "MYSQL"})
  void keyWaitsForAMethodThatOutlivesItsChild(Server server) {
    try (var db = TestDatabase.empty(server)) {
      var slow = new Slow();
      application(db.dataSource(), "outrider.destinations.view.retry.base=10ms").withBean(Slow.class, () -> slow).run(context -> {
        publish(db, context, "A", 0);
        publish(db, context, "A", 1);
        until(() -> !slow.log.isEmpty());
        ProcessHandle first = children().getFirst();
        first.destroyForcibly();
        until(() -> slow.log.contains("interrupted") && children().stream().anyMatch(child -> !child.equals(first)));
        slow.release.release();
        until(() -> slow.log.getLast().startsWith("A1"));
      });
      assertThat(slow.log).map(line -> line.split(" ")[0]).containsExactly("A0", "interrupted", "cleaned", "A0", "A1");
    }
  }

  @Test
  void finishesAMethodDuringTheShutdownWaitAndOtherwiseUsesNoAttempt() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      var abandoned = new Slow();
      application(db.dataSource(), "outrider.tasks.shutdown-wait=0").withBean(Slow.class, () -> abandoned).run(context -> {
        publish(db, context, "A", 0);
        until(() -> !abandoned.log.isEmpty());
        final Thread closing = Child.inBackground("closing", context::close);
        until(() -> abandoned.log.contains("interrupted"));
        abandoned.release.release();
        closing.join();
      });
      assertThat(abandoned.log).containsExactly("A0 attempt 1", "interrupted", "cleaned up");

      var finished = new Slow();
      var application = application(db.dataSource()).withBean(Slow.class, () -> finished);
      application.run(context -> {
        until(() -> !finished.log.isEmpty());
        Thread closing = Child.inBackground("closing", context::close);
        until(() -> closing.getState() == Thread.State.WAITING);
        finished.release.release();
        closing.join();
      });
      application.run(context -> {
        publish(db, context, "A", 1);
        until(() -> finished.log.size() > 1);
      });
      assertThat(finished.log).containsExactly("A0 attempt 1", "A1 attempt 1");
    }
  }

  static class Earlier {
    @OutboxListener("view")
    void view(Step step) {}
  }

  static class Added {
    @OutboxListener("mail")
    void mail(Step step) {}
  }

  @Test
  void addedListenerMustSayWhereItBegins() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      var application = application(db.dataSource());
      application.withBean(Earlier.class).run(context -> {
        publish(db, context, "A", 0);
        until(() -> !db.jdbc().queryForList("select 1 from outbox_leases").isEmpty());
      });
      application.withBean(Earlier.class).withBean(Added.class).run(context -> assertThat(context).getFailure().rootCause()
          .hasMessageContainingAll("mail", "OutboxListener.From.EARLIEST", "OutboxListener.From.NOW"));
    }
  }
}
