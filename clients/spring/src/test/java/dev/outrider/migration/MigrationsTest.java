package dev.outrider.migration;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.outrider.Batch;
import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.autoconfigure.OutriderAutoConfiguration;
import dev.outrider.autoconfigure.OutriderMigrationAutoConfiguration;
import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.Dialect;
import dev.outrider.jdbc.PayloadColumn;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Locale;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.flywaydb.core.Flyway;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.util.ClassUtils;

class MigrationsTest {
  private static final String ENABLED = "outrider.migrations.enabled=true";
  private static final String SETS = "outrider.migrations.sets=stream,tasks";
  private static final String COMMAND = "migrate up --db DSN --release 0.10.0";

  @ParameterizedTest
  @CsvSource({"POSTGRES,BYTEA", "POSTGRES,JSON", "MYSQL,BYTEA"})
  void bundledFilesAreCurrent(Dialect dialect, PayloadColumn payload, @TempDir Path directory) throws IOException {
    TestDatabase.outrider("migrate", "sql", "--set", "all,rows", "--format", "flyway", "--out", directory.toString(),
        "--dialect", dialect.name().toLowerCase(Locale.ROOT),
        dialect == Dialect.MYSQL ? "--output=text" : "--payload=" + payload.name().toLowerCase(Locale.ROOT));
    var generated = new TreeMap<String, String>();
    try (Stream<Path> files = Files.list(directory)) {
      for (Path file : files.toList()) {
        generated.put(file.getFileName().toString(), Files.readString(file));
      }
    }
    var bundled = new TreeMap<String, String>();
    for (MigrationSet set : MigrationSet.values()) {
      Script.of(dialect, payload, set).forEach(script -> bundled.put(script.name(), script.sql()));
    }
    assertThat(bundled.equals(generated)).as("the bundled SQL is current; if not: clients/spring/run migrations").isTrue();
  }

  @ParameterizedTest
  @EnumSource
  void migratesAFreshDatabaseThatTheBinaryThenAccepts(Server server) {
    try (var db = TestDatabase.empty(server)) {
      for (int start = 0; start < 2; start++) {
        application(db, ENABLED).run(context -> assertUsable(db, context));
        assertThat(versions(db)).contains(server == Server.POSTGRES ? "stream 5" : "stream 4", "tasks 5");
      }
      application(db, ENABLED).withPropertyValues(latestVersions(db)).run(context -> assertUsable(db, context));
      application(db, ENABLED).run(context -> assertUsable(db, context));
      assertApplicationHistory(db);
      List<?> history = db.jdbc().queryForList("select * from outbox_migrations order by set_name, version");
      db.migrate("--set", "all");
      TestDatabase.outrider("migrate", "status", "--db", db.dsn(), "--set", "all");
      assertThat(db.jdbc().queryForList("select * from outbox_migrations order by set_name, version")).isEqualTo(history);
    }
  }

  @ParameterizedTest
  @EnumSource
  void takesSmallTablesToTheRequiredVersionsAndNoFurther(Server server) {
    try (var db = outdated(server)) {
      db.migrate("--set", "ops", "--to", "6");
      db.migrate("--set", "rows", "--to", "2");
      db.jdbc().update("insert into outbox_tasks (task_type) values ('T')");
      application(db, ENABLED, SETS + ",ops,rows").run(context -> {
        assertUsable(db, context);
        Outbox outbox = context.getBean(Outbox.class);
        db.transactions().execute(status -> outbox.enqueueBatch(Batch.named("a"), List.of(Task.of("T", null))));
        assertThat(outbox.findBatch("a").orElseThrow().pending()).isOne();
      });
      assertThat(versions(db)).containsExactly("ops 7", "rows 3", requiredStream(server), requiredTasks(server));
      assertApplicationHistory(db);
      TestDatabase.outrider("migrate", "status", "--db", db.dsn(), "--set", "stream,tasks");
    }
  }

  @ParameterizedTest
  @CsvSource({"POSTGRES, 4, 2, 4", "POSTGRES, 5, 5, 5", "MYSQL, 4, 5, 5"})
  void appliesANamedVersionButAtLeastTheRequiredOne(Server server, int stream, int tasks, int expectedTasks) {
    try (var db = outdated(server)) {
      application(db, ENABLED, SETS, "outrider.migrations.versions.stream=" + stream, "outrider.migrations.versions.tasks=" + tasks)
          .run(context -> assertUsable(db, context));
      assertThat(versions(db)).containsExactly(requiredStream(server), "tasks " + expectedTasks);
    }
  }

  @ParameterizedTest
  @CsvSource({"POSTGRES, 1", "POSTGRES, 2", "POSTGRES, 3", "MYSQL, 4", "MARIADB, 3"})
  void leavesALargeTableToTheCommandThatItPrints(Server server, String version) {
    try (var db = outdated(server)) {
      db.migrate("--set", "tasks", "--to", version);
      fillTasks(db);
      List<String> before = versions(db);
      for (String[] named : List.of(new String[0], latestVersions(db))) {
        application(db, ENABLED).withPropertyValues(named).run(context ->
            assertThat(context).getFailure().rootCause().hasMessageContainingAll("outbox_tasks is large", "run: outrider " + COMMAND));
        assertThat(versions(db)).isEqualTo(before);
      }
      TestDatabase.outrider(COMMAND.replace("DSN", db.dsn()).split(" "));
      application(db, ENABLED, SETS).run(context -> assertUsable(db, context));
      assertThat(versions(db)).containsExactly(requiredStream(server), requiredTasks(server));
    }
  }

  @ParameterizedTest
  @EnumSource(names = {"POSTGRES", "MYSQL"})
  void appliesMatchesAtAnySize(Server server) {
    try (var db = outdated(server)) {
      db.migrate("--set", "tasks", "--to", server == Server.POSTGRES ? "4" : "5");
      fillTasks(db);
      db.jdbc().update("insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) select 'a', '1', 'T', '' from outbox_tasks");
      application(db, ENABLED, SETS).run(context -> assertUsable(db, context));
      assertThat(versions(db)).containsExactly(requiredStream(server), requiredTasks(server));
    }
  }

  @Test
  void leavesAPublishedTableToTheCommandThatItPrints() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      db.migrate("--set", "tasks", "--to", "3", "--schema", "jobs");
      db.jdbc().execute("create publication copy for table jobs.outbox_tasks");
      application(db, ENABLED, "outrider.schema=jobs").run(context -> assertThat(context).getFailure().rootCause()
          .hasMessageContaining("a publication includes outbox_tasks").hasMessageEndingWith(COMMAND + " --schema='jobs'"));
      assertThat(db.jdbc().queryForList("select version from jobs.outbox_migrations", int.class)).containsExactlyInAnyOrder(1, 2, 3);
    }
  }

  @ParameterizedTest
  @EnumSource
  void refusesALoginThatDoesNotOwnTheTables(Server server) {
    boolean postgres = server == Server.POSTGRES;
    String user = "u" + UUID.randomUUID().toString().substring(0, 8);
    try (var db = outdated(server)) {
      db.jdbc().execute("create user " + user + (postgres ? " password" : " identified by") + " 'secret'");
      try {
        List<String> before = versions(db);
        db.jdbc().execute("grant select, insert on " + (postgres ? "all tables in schema public" : db.name() + ".*") + " to " + user);
        var login = new DriverManagerDataSource(db.jdbcUrl().replaceFirst("\\?.*", ""), user, "secret");
        var migrations = new Migrations(new Database(login, null), List.of(MigrationSet.STREAM, MigrationSet.TASKS), PayloadColumn.BYTEA);
        assertThatThrownBy(migrations::ensureApplied).hasMessageContainingAll("not allowed", "run: outrider " + COMMAND);
        assertThat(versions(db)).isEqualTo(before);
      } finally {
        db.jdbc().execute((postgres ? "drop owned by " + user + "; " : "") + "drop user " + user);
      }
    }
  }

  @ParameterizedTest
  @CsvSource({"POSTGRES,false", "POSTGRES,true", "MYSQL,false"})
  void upgradesTablesThatTheBinaryCreatedBeforeFlywayRan(Server server, boolean baseline) {
    try (var db = TestDatabase.empty(server)) {
      db.migrate("--to", "1");
      application(db, ENABLED, "outrider.migrations.sets=stream,tasks", "spring.flyway.baseline-on-migrate=" + baseline)
          .withPropertyValues(latestVersions(db))
          .run(context -> assertUsable(db, context));
      assertApplicationHistory(db);
      TestDatabase.outrider("migrate", "status", "--db", db.dsn(), "--set", "stream,tasks");
      assertThat(db.jdbc().queryForList("select distinct set_name from outbox_migrations", String.class))
          .containsExactlyInAnyOrder("stream", "tasks");
    }
  }

  @Test
  void isOffByDefaultAndKeepsFlywaysCheckForUnknownTables() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      db.migrate("--set", "inbox");
      db.jdbc().execute("create table legacy (id int)");
      application(db).run(context -> assertThat(context).getFailure().hasMessageContaining("non-empty schema"));
      db.jdbc().execute("drop table legacy");
      application(db).run(context -> assertThat(context).hasNotFailed());
      assertApplicationHistory(db);
      assertThat(db.jdbc().queryForList("select set_name from outbox_migrations", String.class)).containsExactly("inbox");
    }
  }

  @Test
  void followsTheApplicationsSchemaAndFlywayClean() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      application(db, ENABLED, "outrider.payload-column=json", "spring.flyway.schemas=app,public", "spring.flyway.clean-disabled=false")
          .run(context -> {
            assertUsable(db, context);
            context.getBean(Flyway.class).clean();
            context.getBean(Flyway.class).migrate();
            assertUsable(db, context);
          });
      assertThat(db.jdbc().queryForObject("select payload->>'a' from public.outbox_tasks", String.class)).isEqualTo("\\");
    }
  }

  @ParameterizedTest
  @EnumSource(names = {"POSTGRES", "MYSQL"})
  void createsTheSchemaWithoutFlyway(Server server) {
    try (var db = TestDatabase.empty(server)) {
      String schema = db.name() + "_Own";
      String quoted = new Database(db.dataSource(), null).dialect().quote(schema);
      try {
        application(db, ENABLED, "outrider.schema=" + schema, "spring.flyway.enabled=false", "outrider.migrations.sets=stream,tasks")
            .run(context -> assertUsable(db, context));
        assertThat(db.jdbc().queryForList("select id from " + quoted + ".outbox_events")).hasSize(1);
        db.jdbc().execute("create table outbox_events (id int)"); // the pool's default schema is unchanged and empty
      } finally {
        db.jdbc().execute("drop schema if exists " + quoted + (server == Server.POSTGRES ? " cascade" : ""));
      }
    }
  }

  @ParameterizedTest
  @EnumSource(names = {"POSTGRES", "MYSQL"})
  void instancesCanStartTogether(Server server) {
    try (var db = TestDatabase.empty(server)) {
      Runnable start = () -> new Migrations(new Database(db.dataSource(), null), List.of(MigrationSet.TASKS), PayloadColumn.BYTEA).ensureApplied();
      var first = CompletableFuture.runAsync(start);
      var second = CompletableFuture.runAsync(start);
      db.migrate("--set", "tasks");
      CompletableFuture.allOf(first, second).join();
      assertThat(db.jdbc().queryForList("select distinct set_name from outbox_migrations", String.class)).containsExactly("tasks");
    }
  }

  @Test
  void refusesAnUnknownVersion() {
    application(TestDatabase.shared(Server.MYSQL), ENABLED, "spring.flyway.enabled=false", "outrider.migrations.versions.tasks=99")
        .run(context -> assertThat(context).getFailure().hasMessageContaining("outrider.migrations.versions.tasks is 99"));
  }

  @ParameterizedTest
  @CsvSource({"MYSQL, 2", "MYSQL, 3", "POSTGRES, 2"})
  void insertsContinueWhileAMigrationWaitsForATransaction(Server server, int version) throws Exception {
    String insert = "insert into outbox_tasks (task_type) values ('T')";
    try (var db = TestDatabase.empty(server); var open = db.dataSource().getConnection()) {
      db.migrate("--set", "tasks", "--to", String.valueOf(version - 1));
      open.setAutoCommit(false);
      open.createStatement().execute(insert);
      var migration = CompletableFuture.runAsync(new Migrations(new Database(db.dataSource(), null),
          List.of(MigrationSet.TASKS), PayloadColumn.BYTEA)::ensureApplied);
      String waiting = server == Server.POSTGRES
          ? "select 1 from pg_stat_activity where datname = current_database() and wait_event = 'relation'"
          : "select 1 from information_schema.processlist where db = database() and state like '%metadata lock'";
      while (!migration.isDone() && db.jdbc().queryForList(waiting).isEmpty()) {
        Thread.sleep(20);
      }
      var other = db.jdbc();
      other.setQueryTimeout(30);
      other.update(insert);
      open.commit();
      migration.join();
      assertThat(versions(db)).containsExactly(requiredTasks(server));
    }
  }

  /** The connection imitates the refusal of Percona XtraDB Cluster. */
  @Test
  void explainsThePerconaStrictMode() throws Exception {
    try (var db = TestDatabase.empty(Server.MYSQL); var real = db.dataSource().getConnection()) {
      var strict = (Connection) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {Connection.class}, (proxy, method, args) -> {
        if (args != null && String.valueOf(args[0]).contains("get_lock")) {
          throw new SQLException("Percona-XtraDB-Cluster prohibits use of GET_LOCK with pxc_strict_mode = ENFORCING", "HY000", 1105);
        }
        return method.invoke(real, args);
      });
      var migrations = new Migrations(new Database(db.dataSource(), null), List.of(MigrationSet.INBOX), PayloadColumn.BYTEA);
      assertThatThrownBy(() -> migrations.apply(strict)).hasMessageContaining("pxc_strict_mode = MASTER");
    }
  }

  /** Returns a database whose event and task tables are older than the required ones. */
  private static TestDatabase outdated(Server server) {
    var db = TestDatabase.empty(server);
    db.migrate("--to", server == Server.POSTGRES ? "4" : "2");
    db.migrate("--set", "tasks", "--to", "1");
    return db;
  }

  /** Inserts more tasks than a start migrates. */
  private static void fillTasks(TestDatabase db) {
    db.jdbc().update("insert into outbox_tasks (task_type) values ('T')");
    for (int rows = 1; rows <= 50_000; rows *= 2) {
      db.jdbc().update("insert into outbox_tasks (task_type) select task_type from outbox_tasks");
    }
  }

  private static String requiredStream(Server server) {
    return server == Server.POSTGRES ? "stream 5" : "stream 4";
  }

  private static String requiredTasks(Server server) {
    return server == Server.POSTGRES ? "tasks 4" : "tasks 5";
  }

  private static List<String> versions(TestDatabase db) {
    return db.jdbc().queryForList("select concat(set_name, ' ', max(version)) from outbox_migrations group by set_name order by 1", String.class);
  }

  private static String[] latestVersions(TestDatabase db) {
    Dialect dialect = new Database(db.dataSource(), null).dialect();
    return Stream.of(MigrationSet.values()).map(set -> Script.of(dialect, PayloadColumn.BYTEA, set))
        .map(scripts -> "outrider.migrations.versions." + scripts.get(0).set() + "=" + scripts.size()).toArray(String[]::new);
  }

  private static void assertApplicationHistory(TestDatabase db) {
    assertThat(db.jdbc().queryForList("select script from flyway_schema_history order by installed_rank", String.class))
        .containsExactly("V0__first.sql", "V1__second.sql");
  }

  private static void assertUsable(TestDatabase db, ApplicationContext context) {
    Outbox outbox = context.getBean(Outbox.class);
    db.transactions().executeWithoutResult(status -> {
      outbox.publish("order", 1, "Placed", "{}");
      assertThat(outbox.enqueue(Task.of("Send", "{\"a\":\"\\\\\"}"))).isTrue();
    });
  }

  private static ApplicationContextRunner application(TestDatabase db, String... properties) {
    String boot3 = "org.springframework.boot.autoconfigure.flyway.FlywayAutoConfiguration";
    String flyway = ClassUtils.isPresent(boot3, null) ? boot3 : "org.springframework.boot.flyway.autoconfigure.FlywayAutoConfiguration";
    return new ApplicationContextRunner()
        .withBean(DataSource.class, db::dataSource, definition -> definition.setDestroyMethodName(""))
        .withConfiguration(AutoConfigurations.of(ClassUtils.resolveClassName(flyway, null),
            OutriderAutoConfiguration.class, OutriderMigrationAutoConfiguration.class))
        .withPropertyValues("spring.flyway.locations=classpath:app-migrations")
        .withPropertyValues(properties);
  }
}
