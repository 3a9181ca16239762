package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.zaxxer.hikari.HikariDataSource;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.task.TaskContext;
import dev.outrider.task.TaskHandler;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.ProducerFactory;
import org.springframework.util.ClassUtils;

class EmbeddedTest extends Applications {
  static class OwnTable {
    final List<String> done = new CopyOnWriteArrayList<>();

    @TaskHandler
    void classify(TaskContext task) {
      done.add(task.aggregateId());
    }
  }

  @ParameterizedTest
  @EnumSource
  void runsTasksThroughACrashAndDrainsAtTheEnd(Server server) {
    try (var db = TestDatabase.empty(server)) {
      var jobs = new Jobs();
      Supplier<String> slow = () -> db.jdbc().queryForObject("select status from outbox_tasks where task_type = 'Slow'", String.class);
      application(db.dataSource(), "outrider.worker.concurrency=4", "outrider.worker.prefetch=4").withBean(Jobs.class, () -> jobs).run(context -> {
        enqueue(db, context, Task.of("Quick", null).unique("사이트").group("g"));
        enqueue(db, context, Task.of("OfTheNextVersion", null));
        until(() -> jobs.done.containsAll(List.of("사이트", "tick")));

        ProcessHandle first = children().get(0);
        assertThat(first.info().arguments().orElseThrow()).containsExactly("embedded");
        first.destroyForcibly();
        first.onExit().join();
        enqueue(db, context, Task.of("Slow", null));
        until(() -> slow.get().equals("RUNNING"));

        // Ctrl-C reaches the child too, which keeps working.
        ProcessHandle second = children().get(0);
        assertThat(new ProcessBuilder("sh", "-c", "kill -INT " + second.pid()).start().waitFor()).isZero();
        enqueue(db, context, Task.of("Quick", null).unique("later"));
        until(() -> jobs.done.contains("later"));
        assertThat(children()).containsExactly(second);

        var closing = new Thread(context::close);
        closing.start();
        until(() -> closing.getState() == Thread.State.WAITING);
        jobs.release.countDown();
        closing.join();
      });
      assertThat(slow.get()).isEqualTo("DONE");
      assertThat(children()).isEmpty();
      assertThat(db.jdbc().queryForObject("select attempts from outbox_tasks where task_type = 'OfTheNextVersion'", int.class)).isZero();
    }
  }

  static class Limited {
    final AtomicInteger running = new AtomicInteger();
    final List<Integer> simultaneous = new CopyOnWriteArrayList<>();

    @TaskHandler("Paid")
    void paid(TaskContext task) {
      task.reportCost(1_000_000_000L);
    }

    @TaskHandler("Free")
    void free() throws InterruptedException {
      simultaneous.add(running.incrementAndGet());
      Thread.sleep(10);
      running.decrementAndGet();
    }
  }

  @Test
  void appliesTheLimitsAndAReportedCost() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      var jobs = new Limited();
      application(db.dataSource(), "outrider.worker.concurrency=4", "outrider.worker.shared-concurrency=3",
          "outrider.worker.cost.rate=60000/m", "outrider.worker.cost.estimate=0.5", "outrider.worker.types.Free.cost.estimate=0",
          "outrider.worker.types.Free.shared-concurrency=1", "outrider.worker.types.Free.group-rate=1/h").withBean(Limited.class, () -> jobs).run(context -> {
            enqueue(db, context, Task.of("Paid", null));
            until(() -> !db.jdbc().queryForList(
                "select 1 from outbox_task_rates where next_at / 1e6 - extract(epoch from now()) between 1800 and 3601").isEmpty());
            db.jdbc().update("insert into outbox_tasks (task_type, group_key) values"
                + " ('Paid', ''), ('Free', 'g'), ('Free', 'g'), ('Free', ''), ('Free', ''), ('Free', ''), ('Free', '')");
            until(() -> jobs.simultaneous.size() >= 5);
          });
      assertThat(jobs.simultaneous).containsExactly(1, 1, 1, 1, 1);
      assertThat(db.jdbc().queryForList("select task_type || ':' || group_key from outbox_tasks where status <> 'DONE' order by id", String.class))
          .containsExactly("Paid:", "Free:g");
    }
  }

  @Test
  void twoApplicationsShareTheirOwnTable() throws Exception {
    Path file = Files.writeString(directory.resolve("outrider.yaml"), """
        sources:
          - name: jobs
            mysql: {dsn: {env: OUTRIDER_DB}}
            table: {name: jobs, aggregate_id: site, no_payload: true, attempts: attempts, claimed_at: attempted_at, zone: UTC,
                    status: {pending: PENDING, publishing: PROCESSING, published: COMPLETED, failed: FAILED}}
        workers:
          - {name: tasks, url: , every: 50ms, http: {secrets: [{env: WEBHOOK_SECRET}]}}
        """);
    try (var db = TestDatabase.empty(Server.MYSQL)) {
      db.jdbc().execute("create table jobs (id bigint auto_increment primary key, site varchar(20) not null,"
          + " status varchar(20) not null default 'PENDING', attempts int not null default 0, attempted_at timestamp(6) null)");
      var application = application(db.dataSource(), "outrider.embedded.file=" + file, "outrider.embedded.console=127.0.0.1:0").withBean(OwnTable.class);
      application.run(one -> application.run(two -> {
        var sites = new AtomicInteger();
        until(() -> { // the second application can take all rows while the first is slow
          db.jdbc().update("insert into jobs (site) values (?)", "site-" + sites.incrementAndGet());
          return sites.get() >= 30 && !one.getBean(OwnTable.class).done.isEmpty();
        });
        until(() -> db.jdbc().queryForList("select 1 from jobs where status <> 'COMPLETED'").isEmpty());
        assertThat(one.getBean(OwnTable.class).done).isNotEmpty().doesNotContainAnyElementsOf(two.getBean(OwnTable.class).done);
      }));
    }
  }

  @Test
  @ExtendWith(OutputCaptureExtension.class)
  void runsAlthoughTheConsolesAddressIsInUse(CapturedOutput log) throws Exception {
    try (var db = TestDatabase.empty(Server.POSTGRES); var other = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      String address = "127.0.0.1:" + other.getLocalPort();
      application(db.dataSource(), "outrider.embedded.console=" + address).withBean(Jobs.class).run(context -> {
        until(() -> context.getBean(Jobs.class).done.contains("tick"));
        assertThat(log.getAll().lines()).anyMatch(line -> line.contains("WARN") && line.contains(address));
      });
    }
  }

  @Test
  void limitsTheConnectionsOfTheChild() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      var application = application(db.dataSource()).withBean(Jobs.class);
      application.withPropertyValues("outrider.embedded.max-conns=3").run(context ->
          assertThat(context.getBean(EmbeddedOutrider.class).configuration()).contains("max_conns: 3"));
      application.withPropertyValues("outrider.embedded.max-conns=1").run(context ->
          assertThat(context.getStartupFailure()).hasStackTraceContaining("outrider.embedded.max-conns: "));
    }
  }

  @Test
  void namesTheMissingGrantsAndFollowsANewPassword() {
    String user = "u" + UUID.randomUUID().toString().substring(0, 8);
    try (var db = TestDatabase.empty(Server.MARIADB); var pool = new HikariDataSource()) {
      db.migrate("--set", "tasks,ops");
      db.jdbc().execute("create user " + user + " identified by 'first@secret'");
      try {
        db.jdbc().execute("grant insert on outbox_tasks to " + user);
        pool.setJdbcUrl(db.jdbcUrl().replaceFirst("\\?.*", ""));
        pool.setUsername(user);
        pool.setPassword("first@secret");
        pool.setMinimumIdle(0);
        var jobs = new Jobs();
        var application = application(pool, "outrider.migrations.enabled=false").withBean(Jobs.class, () -> jobs);
        application.run(context -> {
          String message = context.getStartupFailure().getCause().getMessage();
          assertThat(message).contains("outrider.embedded.username", "outbox_pauses").doesNotContain("secret");
          message.lines().filter(line -> line.startsWith("grant ")).forEach(db.jdbc()::execute);
        });
        application.run(context -> {
          final ProcessHandle child = children().get(0);
          db.jdbc().execute("alter user " + user + " identified by 'second'");
          pool.getHikariConfigMXBean().setPassword("second");
          db.jdbc().execute("kill user " + user);
          db.jdbc().update("insert into outbox_tasks (task_type, unique_key) values ('Quick', 'rotated')");
          until(() -> jobs.done.contains("rotated"));
          assertThat(children()).containsExactly(child);
        });
      } finally {
        db.jdbc().execute("drop user " + user);
      }
    }
  }

  @Test
  void startsAlthoughKafkaDoesNotRespond() throws Exception {
    try (var db = TestDatabase.empty(Server.POSTGRES); var silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      application(db.dataSource(), "outrider.destinations.orders.to=order-events")
          .withBean(ProducerFactory.class, () -> new DefaultKafkaProducerFactory<>(Map.of("bootstrap.servers", "127.0.0.1:" + silent.getLocalPort())))
          .run(context -> assertThat(context).hasNotFailed());
    }
  }

  @Test
  void reportsABinaryThatDoesNotStart() throws Exception {
    DataSource dataSource = TestDatabase.shared(Server.POSTGRES).dataSource();
    Map<String, String> scripts = Map.of(
        "[ $1 = version ] && echo outrider v0.0.1 || { echo 'unexpected argument embedded'; exit 2; }", "(?s).*unexpected argument embedded.*starter .*outrider v0.0.1.*",
        "[ $1 = version ] || { echo stuck; exec sleep 600; }", "(?s).*not ready within outrider.embedded.start-timeout.*stuck.*");
    for (var script : scripts.entrySet()) {
      Path binary = Files.writeString(Files.createTempFile(directory, "binary", ""), "#!/bin/sh\n" + script.getKey());
      binary.toFile().setExecutable(true);
      application(dataSource, "outrider.migrations.enabled=false", "outrider.embedded.binary=" + binary, "outrider.embedded.start-timeout=5s")
          .withBean(Jobs.class).run(context -> assertThat(context).getFailure().rootCause().hasMessageMatching(script.getValue()));
    }
    assertThat(ProcessHandle.current().children()).noneMatch(child -> child.info().commandLine().orElse("").endsWith("sleep 600"));
  }

  /** The system refuses a file without the execute permission as it does one on a noexec mount. */
  @Test
  void namesTheRemedyIfTheBinaryCannotBeExecuted() throws Exception {
    application(TestDatabase.shared(Server.POSTGRES).dataSource(), "outrider.migrations.enabled=false",
        "outrider.embedded.binary=" + Files.createFile(directory.resolve("outrider"))).withBean(Jobs.class)
        .run(context -> assertThat(context).getFailure().cause().hasMessageContainingAll("noexec", "outrider.embedded.directory"));
  }

  @Test
  @ExtendWith(OutputCaptureExtension.class)
  void namesMisspelledProperties(CapturedOutput log) {
    var application = application(TestDatabase.shared(Server.POSTGRES).dataSource(), "outrider.migrations.enabled=false");
    application.withPropertyValues("outrider.destination.orders.to=x", "outrider.flush-jpa=true")
        .run(context -> assertThat(log).contains("outrider.destination.orders.to is ignored").containsOnlyOnce("is ignored"));
    application.withPropertyValues("outrider.embedded.enable=false")
        .run(context -> assertThat(context).getFailure().rootCause().hasMessageContaining("outrider.embedded.enable"));
  }

  /** Returns a class that Spring Boot 4 has moved to its module's package. */
  @SuppressWarnings("unchecked")
  private static Class<Object> bootClass(String module, String name) {
    String boot3 = "org.springframework.boot.autoconfigure." + module + "." + name;
    String boot4 = "org.springframework.boot." + module + ".autoconfigure." + name;
    return (Class<Object>) ClassUtils.resolveClassName(ClassUtils.isPresent(boot3, null) ? boot3 : boot4, null);
  }

  static class AfterFlyway {
    @Autowired DataSource dataSource;

    @TaskHandler("Quick")
    void quick() {
      new JdbcTemplate(dataSource).update("insert into second_table values (1)");
    }
  }

  /** Testcontainers and Docker Compose provide such a bean, which overrides spring.datasource.url. */
  @Test
  void usesConnectionDetailsAndStartsAfterFlyway() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      db.migrate("--set", "tasks");
      db.jdbc().update("insert into outbox_tasks (task_type) values ('Quick')");
      Class<Object> type = bootClass("jdbc", "JdbcConnectionDetails");
      Object details = Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (self, method, arguments) -> switch (method.getName()) {
        case "getJdbcUrl" -> db.jdbcUrl();
        case "getDriverClassName" -> "org.postgresql.Driver";
        case "hashCode" -> 0;
        case "equals" -> self == arguments[0];
        default -> null;
      });
      application().withBean(type, () -> details).withBean(AfterFlyway.class)
          .withConfiguration(AutoConfigurations.of(bootClass("jdbc", "DataSourceAutoConfiguration"), bootClass("flyway", "FlywayAutoConfiguration")))
          .withPropertyValues("spring.flyway.locations=classpath:app-migrations", "outrider.worker.max-attempts=1")
          .run(context -> {
            assertThat(context).hasNotFailed();
            until(() -> count(db, "status in ('DONE', 'FAILED')") == 1);
          });
      assertThat(count(db, "status = 'DONE'")).isOne();
    }
  }

  static class FirstVersion {
    final CountDownLatch started = new CountDownLatch(1);
    final CountDownLatch release = new CountDownLatch(1);

    @TaskHandler("Old")
    void old() throws InterruptedException {
      started.countDown();
      release.await();
    }
  }

  static class SecondVersion {
    @TaskHandler("Old")
    void old() {}

    @TaskHandler("New")
    void added() {}
  }

  @Test
  void rollsOutAVersionAndRollsItBack() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      var first = new FirstVersion();
      // A start takes an existing set to the newest version of the previous release, and no further.
      var before = application(db.dataSource(), "outrider.migrations.versions.tasks=4", "outrider.worker.concurrency=1", "outrider.worker.timeout=5m")
          .withBean(FirstVersion.class, () -> first);
      Supplier<Object> schema = () -> db.jdbc().queryForList("select * from outbox_migrations order by 1, 2");
      before.run(old -> {
        final Object original = schema.get();
        enqueue(db, old, Task.of("Old", null));
        until(() -> first.started.getCount() == 0);
        application(db.dataSource()).withBean(SecondVersion.class).run(next -> {
          enqueue(db, old, Task.of("Old", null));
          enqueue(db, next, Task.of("New", null));
          until(() -> count(db, "status = 'DONE'") == 2);
        });
        first.release.countDown();
        assertThat(schema.get()).as("the schema that the previous binary accepts").isEqualTo(original);
      });
      before.run(restored -> {
        enqueue(db, restored, Task.of("New", null));
        enqueue(db, restored, Task.of("Old", null));
        until(() -> count(db, "status = 'DONE' and attempts = 1") == 4);
      });
      assertThat(count(db, "task_type = 'New' and status = 'PENDING' and attempts = 0")).isOne();
    }
  }

  private static int count(TestDatabase db, String condition) {
    return db.jdbc().queryForObject("select count(*) from outbox_tasks where " + condition, int.class);
  }
}
