package dev.outrider.actuate;

import static dev.outrider.actuate.Metric.BACKLOG;
import static dev.outrider.actuate.Metric.FAILED;
import static dev.outrider.actuate.Metric.LAST_SEEN;
import static dev.outrider.actuate.Metric.OLDEST_AGE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.sun.net.httpserver.HttpServer;
import dev.outrider.Event;
import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.JdbcOutbox;
import dev.outrider.json.PayloadCodecs;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;
import org.awaitility.core.ThrowingRunnable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class StatusReaderTest {
  private static final String HTTP = "{allow: [127.0.0.1/32], secrets: [whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=]}";
  /** Other tests load the same servers, so results must not depend on the time that a query takes. */
  private static final int NO_TIMEOUT = 0;

  @TempDir Path dir;
  private HttpServer receiver;
  private String url;
  private TestDatabase database;

  /** Responds with the status that the payload is, and otherwise with an error that is retried. */
  @BeforeEach
  void listen() throws IOException {
    receiver = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    receiver.createContext("/", exchange -> {
      String body = new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
      exchange.sendResponseHeaders(body.matches("\\d{3}") ? Integer.parseInt(body) : 500, -1);
      exchange.close();
    });
    receiver.start();
    url = "http://127.0.0.1:" + receiver.getAddress().getPort() + "/";
  }

  @AfterEach
  void close() {
    receiver.stop(0);
    if (database != null) {
      database.close();
    }
  }

  @ParameterizedTest
  @CsvSource(delimiter = '|', value = {"POSTGRES|postgres: {schema: Shop,", "MYSQL|mysql: {", "MYSQL|mysql: {layout: stream,", "MARIADB|mysql: {layout: stream,"})
  void followsTheTablesWithAndWithoutARelay(Server server, String source) throws Exception {
    database = TestDatabase.empty(server);
    var tables = new Database(database.dataSource(), server == Server.POSTGRES ? "Shop" : database.name());
    Path config = migrate("""
        sources: [{name: shop, %s dsn: "%s"}}]
        destinations: [{name: hook, to: "%3$s", from: earliest, http: %4$s}]
        workers: [{name: tasks, url: "%3$s", http: %4$s, retry_delay: 1h}]
        """.formatted(source, database.dsn(), url, HTTP));
    write(tables, outbox -> {
      outbox.publishAll(List.of(event("done", "204"), event("blocked", "413"), event("blocked", "204"), event("blocked", "204"),
          event("later", "204").delay(Duration.ofHours(1))));
      outbox.enqueueAll(List.of(Task.of("T", "204"), Task.of("T", "413"), Task.of("T", "500"), Task.of("T", "204").delay(Duration.ofHours(1))));
    });
    String qualifier = tables.dialect().quote(tables.schema()) + ".";
    for (String table : List.of("outbox_events", "outbox_tasks")) {
      database.jdbc().update("update " + qualifier + table + " set created_at = created_at - interval '2' hour");
    }
    assertStatus(tables, "outbox_events", 4, 0, false);
    assertStatus(tables, "outbox_tasks", 3, 0, false);

    whileRunning(config, () -> {
      assertStatus(tables, "outbox_events", 2, 1, true);
      assertStatus(tables, "outbox_tasks", 1, 1, true);
      assertThat(database.jdbc().queryForList("select distinct table_name from " + qualifier + "outbox_samples where tier = 0")).hasSize(2);
    });

    write(tables, outbox -> outbox.publishAll(List.of(event("new", "204"), event("blocked", "204"))));
    assertStatus(tables, "outbox_events", 4, 1, true);
    write(tables, outbox -> outbox.publishAll(Collections.nCopies(Queries.LIMIT, event("new", "204"))));
    assertStatus(tables, "outbox_events", Queries.LIMIT, 1, true);
  }

  @Test
  void reportsAnAdoptedTableWhileItsRelayRuns() throws Exception {
    database = TestDatabase.empty(Server.POSTGRES);
    database.jdbc().execute("""
        create table jobs (id bigint primary key, status text, attempts int, attempted_at timestamptz, created_at timestamptz);
        insert into jobs values (1, 'PENDING', 0, null, now() - interval '2 hours'),
          (2, 'GAVE_UP', 5, now(), now()), (3, 'GAVE_UP', 5, now(), now()), (4, 'COMPLETED', 1, now(), now())""");
    Path config = migrate("""
        sources:
          - name: jobs
            postgres: {dsn: "%s"}
            table:
              name: jobs
              status: {publishing: PROCESSING, published: COMPLETED, failed: GAVE_UP}
              attempts: attempts
              claimed_at: attempted_at
              created_at: created_at
        workers: [{name: jobs, url: "%s", http: %s, retry_delay: 1h}]
        """.formatted(database.dsn(), url, HTTP));
    var tables = new Database(database.dataSource(), null);

    whileRunning(config, () -> {
      database.jdbc().update("delete from jobs where id = 3 and exists (select from outbox_samples where measurements like '%\"failed_rows\":2%')");
      assertStatus(tables, "jobs", 1, 1, true);
    });

    // A relay omits its last sample if the database is slow. The previous one then has to expire.
    TableStatus stopped = await().atMost(Duration.ofMinutes(2)).pollDelay(Duration.ZERO)
        .until(() -> StatusReader.read(tables, NO_TIMEOUT).get("jobs"), status -> Double.isNaN(status.get(BACKLOG)));
    assertThat(stopped.get(FAILED)).isNaN();
    assertThat(stopped.get(LAST_SEEN)).isLessThan(3600);
    assertThat(stopped.reasons()).anyMatch(reason -> reason.contains("no running relay"));

    // The sample of an earlier release. Its field "failed" counts the failures of the interval.
    database.jdbc().update("insert into outbox_samples values ('jobs', 0, extract(epoch from now()) * 1e6 + 1e6, 1, ?)",
        "{\"ttl\":3600000000000,\"destinations\":{\"jobs\":{\"failed\":7,\"backlog\":{}}}}");
    TableStatus earlier = StatusReader.read(tables, NO_TIMEOUT).get("jobs");
    assertThat(List.of(earlier.get(BACKLOG), earlier.get(FAILED))).containsExactly(0.0, Double.NaN);
  }

  private static Event event(String key, String status) {
    return Event.of("order", key, "T", status);
  }

  private void write(Database tables, Consumer<Outbox> work) {
    database.transactions().executeWithoutResult(status -> work.accept(new JdbcOutbox(tables, PayloadCodecs.standalone())));
  }

  private Path migrate(String yaml) throws IOException {
    Path config = Files.writeString(dir.resolve("outrider.yaml"), "listen: 127.0.0.1:0\nmetrics: {sample_every: 1s}\n" + yaml);
    TestDatabase.outrider("migrate", "up", "-c", config.toString());
    TestDatabase.outrider("migrate", "up", "-c", config.toString(), "--set", "ops");
    return config;
  }

  private void whileRunning(Path config, ThrowingRunnable expectation) throws Exception {
    Path log = dir.resolve("log");
    Process relay = new ProcessBuilder(TestDatabase.environment("OUTRIDER_BIN"), "run", "-c", config.toString())
        .redirectErrorStream(true).redirectOutput(log.toFile()).start();
    try {
      await().atMost(Duration.ofMinutes(1))
          .failFast(() -> assertThat(relay.isAlive()).as(Files.readString(log)).isTrue())
          .untilAsserted(expectation);
    } finally {
      relay.destroy();
      relay.waitFor();
    }
  }

  private static void assertStatus(Database tables, String table, double backlog, double failed, boolean seen) {
    TableStatus status = StatusReader.read(tables, NO_TIMEOUT).get(table);
    assertThat(status).as(table).isNotNull();
    assertThat(List.of(status.get(BACKLOG), status.get(FAILED))).as("%s %s", table, status.reasons()).containsExactly(backlog, failed);
    assertThat(status.get(OLDEST_AGE)).isBetween(7200.0, 10_000.0);
    assertThat(status.get(LAST_SEEN)).matches(age -> seen ? age < 3600 : age.isInfinite());
  }
}
