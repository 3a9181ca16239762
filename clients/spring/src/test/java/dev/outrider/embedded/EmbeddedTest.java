package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.zaxxer.hikari.HikariDataSource;
import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.autoconfigure.OutriderAutoConfiguration;
import dev.outrider.autoconfigure.OutriderEmbeddedAutoConfiguration;
import dev.outrider.autoconfigure.OutriderMigrationAutoConfiguration;
import dev.outrider.autoconfigure.OutriderTaskAutoConfiguration;
import dev.outrider.task.TaskContext;
import dev.outrider.task.TaskHandler;
import java.io.ByteArrayInputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.function.Supplier;
import javax.sql.DataSource;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.common.TopicPartition;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.ProducerFactory;

/** Runs applications without a web server. */
class EmbeddedTest {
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

  static class OwnTable {
    final List<String> done = new CopyOnWriteArrayList<>();

    @TaskHandler
    void classify(TaskContext task) {
      done.add(task.aggregateId());
    }
  }

  private ApplicationContextRunner application(DataSource dataSource, String... properties) {
    return new ApplicationContextRunner()
        .withConfiguration(AutoConfigurations.of(OutriderAutoConfiguration.class, OutriderTaskAutoConfiguration.class,
            OutriderMigrationAutoConfiguration.class, OutriderEmbeddedAutoConfiguration.class))
        .withBean(DataSource.class, () -> dataSource, definition -> definition.setDestroyMethodName(""))
        .withPropertyValues("outrider.embedded.binary=" + TestDatabase.environment("OUTRIDER_BIN"), "outrider.embedded.directory=" + directory,
            "outrider.migrations.enabled=true", "spring.datasource.url=jdbc:postgresql://127.0.0.1:1/unused")
        .withPropertyValues(properties);
  }

  private static void until(Callable<Boolean> condition) {
    await().atMost(Duration.ofMinutes(2)).pollInterval(Duration.ofMillis(20)).until(condition);
  }

  private static void enqueue(TestDatabase db, ApplicationContext context, Task task) {
    db.transactions().executeWithoutResult(status -> context.getBean(Outbox.class).enqueue(task));
  }

  private List<ProcessHandle> children() {
    return ProcessHandle.current().children()
        .filter(child -> child.info().arguments().map(List::of).orElse(List.of()).contains("embedded")).toList();
  }

  @ParameterizedTest
  @EnumSource
  void runsTasksThroughACrashAndDrainsAtTheEnd(Server server) {
    try (var db = TestDatabase.empty(server)) {
      var jobs = new Jobs();
      Supplier<String> slow = () -> db.jdbc().queryForObject("select status from outbox_tasks where task_type = 'Slow'", String.class);
      application(db.dataSource(), "outrider.worker.concurrency=4").withBean(Jobs.class, () -> jobs).run(context -> {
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
        for (int i = 0; i < 30; i++) {
          db.jdbc().update("insert into jobs (site) values (?)", "site-" + i);
        }
        until(() -> db.jdbc().queryForList("select 1 from jobs where status <> 'COMPLETED'").isEmpty());
        assertThat(one.getBean(OwnTable.class).done).isNotEmpty().doesNotContainAnyElementsOf(two.getBean(OwnTable.class).done);
      }));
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
          assertThat(message).contains("outrider.embedded.username").doesNotContain("secret");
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
  void sendsEarlierEventsToKafkaWithItsTrustStore() throws Exception {
    URI broker = URI.create(TestDatabase.environment("OUTRIDER_TEST_KAFKA_TLS"));
    var trusted = KeyStore.getInstance("JKS");
    trusted.load(null, null);
    try (var in = Files.newInputStream(Path.of(broker.getQuery().substring("ca=".length())));
        OutputStream out = Files.newOutputStream(directory.resolve("trust.jks"))) {
      String pem = new String(in.readAllBytes(), StandardCharsets.US_ASCII);
      trusted.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(
          new ByteArrayInputStream(pem.substring(pem.indexOf("-----BEGIN CERT")).getBytes(StandardCharsets.US_ASCII))));
      trusted.store(out, "changeit".toCharArray());
    }
    var producer = new HashMap<String, Object>(Map.of("bootstrap.servers", List.of(broker.getHost() + ":" + broker.getPort()),
        "security.protocol", "SASL_SSL", "sasl.mechanism", "SCRAM-SHA-256", "ssl.truststore.location", directory.resolve("trust.jks").toString(),
        "ssl.truststore.password", "changeit", "sasl.jaas.config", "org.apache.kafka.common.security.scram.ScramLoginModule required"
            + " username=\"%s\" password=\"%s\";".formatted((Object[]) broker.getUserInfo().split(":"))));
    var partition = new TopicPartition("embedded-" + UUID.randomUUID(), 0);
    try (var db = TestDatabase.empty(Server.POSTGRES);
        var admin = Admin.create(Map.<String, Object>of("bootstrap.servers", TestDatabase.environment("OUTRIDER_TEST_KAFKA")))) {
      admin.createTopics(List.of(new NewTopic(partition.topic(), 1, (short) 1))).all().get();
      db.migrate();
      db.jdbc().update("insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('order', '1', 'Placed')");
      var application = application(db.dataSource(), "outrider.destinations.orders.to=" + partition.topic())
          .withBean(ProducerFactory.class, () -> new DefaultKafkaProducerFactory<>(producer));
      application.run(context -> until(() -> admin.listOffsets(Map.of(partition, OffsetSpec.latest())).all().get().get(partition).offset() == 1));
      admin.deleteTopics(List.of(partition.topic())).all().get();
      assertThat(directory.toFile().list()).containsExactly("trust.jks");

      try (var closed = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
        producer.put("bootstrap.servers", "127.0.0.1:" + closed.getLocalPort()); // never answers
        application.run(context -> assertThat(context).hasNotFailed());
      }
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
}
