package dev.outrider.tenants;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import dev.outrider.Event;
import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.task.TaskContext;
import dev.outrider.task.TaskHandler;
import dev.outrider.task.TaskHandlers;
import dev.outrider.tenants.Orders.SendReceipt;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.awaitility.core.ThrowingRunnable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;

/** Runs the application with 50 schemas and one child. Each test has its own order IDs. */
@ExtendWith(OutputCaptureExtension.class)
class TenantsTest {
  private static final List<String> TENANTS =
      IntStream.rangeClosed(1, 50).mapToObj(i -> "t" + i).toList();
  private static final String REFUSED = "refused";
  /** The tenant and the body of each event that the destination has accepted. */
  private static final Set<String> EVENTS = ConcurrentHashMap.newKeySet();
  /** The schema in which each tenant's digest has run. */
  private static final Map<String, String> DIGESTS = new ConcurrentHashMap<>();

  private static TestDatabase db;
  private static HttpServer destination;
  private static ConfigurableApplicationContext context;
  private static Orders orders;
  private static Outbox outbox;
  private static TransactionTemplate transaction;

  /** A handler that would also succeed on the default target. */
  static class DigestHandler {
    @Autowired JdbcTemplate jdbc;

    @TaskHandler("SendDigest")
    @Transactional
    void send(TaskContext task) {
      String schema = jdbc.queryForObject("select current_schema()", String.class);
      DIGESTS.put(task.headers().getOrDefault("tenant", ""), schema);
    }
  }

  @BeforeAll
  static void start(@TempDir Path directory) throws IOException {
    db = TestDatabase.empty(TestDatabase.Server.POSTGRES);
    db.transactions().executeWithoutResult(status -> TENANTS.forEach(tenant -> db.jdbc().execute(
        "create schema " + tenant + " create table orders (id bigint, customer text)"
            + " create table receipts (order_id bigint, customer text)")));
    destination = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    destination.createContext("/", TenantsTest::receive);
    destination.start();
    context = new SpringApplicationBuilder(TenantApplication.class, DigestHandler.class)
        .web(WebApplicationType.NONE)
        .run("--spring.config.name=tenants",
            "--spring.main.banner-mode=off",
            "--spring.flyway.enabled=false",
            "--DATABASE_URL=" + db.jdbcUrl(),
            "--app.tenants=" + String.join(",", TENANTS),
            "--outrider.embedded.binary=" + TestDatabase.environment("OUTRIDER_BIN"),
            "--outrider.embedded.directory=" + directory,
            "--outrider.worker.types.SendDigest.max-attempts=1",
            "--outrider.destinations.orders.http.allow=127.0.0.1/32",
            "--outrider.destinations.orders.http.secrets=whsec_" + "A".repeat(32),
            "--outrider.destinations.orders.to=http://127.0.0.1:"
                + destination.getAddress().getPort());
    orders = context.getBean(Orders.class);
    outbox = context.getBean(Outbox.class);
    transaction = context.getBean(TransactionTemplate.class);
  }

  @AfterAll
  static void stop() {
    if (context != null) {
      context.close();
    }
    if (destination != null) {
      destination.stop(0);
    }
    if (db != null) {
      db.close();
    }
  }

  private static void receive(HttpExchange request) throws IOException {
    try (request) {
      String body = new String(request.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
      boolean refused = body.contains(REFUSED);
      if (!refused) {
        EVENTS.add(request.getRequestHeaders().getFirst("tenant") + " " + body);
      }
      request.sendResponseHeaders(refused ? 400 : 204, -1);
    }
  }

  @Test
  void deliversForAllTenantsThroughOneChild(CapturedOutput log) {
    TENANTS.forEach(tenant -> as(tenant, () -> orders.place(1, "customer of " + tenant)));
    for (String tenant : TENANTS) {
      eventually(() -> {
        assertThat(receipts(tenant, 1)).containsExactly("customer of " + tenant);
        assertThat(EVENTS).contains(event(tenant, 1));
      });
    }
    eventually(() -> assertThat(column("select distinct worker from outrider.outbox_tasks"
        + " where status = 'DONE'")).doesNotContainNull().hasSize(1));
    assertThat(column("select schemaname from pg_tables where tablename ~ '^(in|out)box_'"))
        .containsOnly("outrider");
    assertThat(log).doesNotContain("no source of this Outrider");
  }

  @Test
  void writesInTheTenantsTransaction() {
    String written = "select 'order' from t1.orders where id = 2"
        + " union all select 'event' from outrider.outbox_events where event_key = 't1:2'"
        + " union all select 'task' from outrider.outbox_tasks where unique_key = 't1:2'";
    as("t1", () -> transaction.executeWithoutResult(status -> {
      orders.place(2, "kim");
      assertThat(context.getBean(JdbcTemplate.class).queryForList(written, String.class))
          .containsExactlyInAnyOrder("order", "event", "task");
      status.setRollbackOnly();
    }));
    assertThat(column(written)).isEmpty();
  }

  @Test
  void separatesEqualUniqueKeysAndGroups() throws SQLException {
    String group = "select status from outrider.outbox_tasks where group_key = 't1:lee'";
    try (Connection lock = db.dataSource().getConnection()) {
      // The first tenant's handler waits for this lock, and so keeps its key and its group's slot.
      lock.setAutoCommit(false);
      lock.createStatement().execute("lock table t1.receipts");
      as("t1", () -> orders.place(3, "lee"));
      eventually(() -> assertThat(column(group)).containsExactly("RUNNING"));
      as("t1", () -> orders.place(3, "lee"));
      as("t1", () -> orders.place(4, "lee"));

      as("t2", () -> orders.place(3, "lee"));
      eventually(() -> assertThat(receipts("t2", 3)).containsExactly("lee"));
      assertThat(column(group)).containsExactlyInAnyOrder("RUNNING", "PENDING");
    }
    eventually(() -> assertThat(column(group)).containsExactly("DONE", "DONE"));
  }

  @Test
  void dropsTaskWhoseUniqueKeyLacksTheTenant() {
    Task task = Task.of("SendDigest", "{}").unique("same").delay(Duration.ofDays(1));
    as("t1", () -> assertThat(enqueue(task.header("tenant", "t1"))).isTrue());
    as("t2", () -> assertThat(enqueue(task.header("tenant", "t2"))).isFalse());
  }

  @Test
  void separatesEqualOrderingKeys() {
    as("t1", () -> transaction.executeWithoutResult(status -> {
      outbox.publish(Event.of("order", 5, "Refused", Map.of(REFUSED, true)).key(Tenant.key(5)));
      orders.place(5, "park");
    }));
    as("t2", () -> orders.place(5, "park"));
    eventually(() -> assertThat(EVENTS).contains(event("t2", 5)));
    assertThat(EVENTS).doesNotContain(event("t1", 5));
  }

  @Test
  void failsTasksWithMissingOrUnknownTenant() {
    enqueue(Task.of("SendDigest", "{}").unique("missing"));
    enqueue(Task.of("SendDigest", "{}").unique("unknown").header("tenant", "t51"));
    String error =
        "select error from outrider.outbox_tasks where status = 'FAILED' and failed_key = ";
    eventually(() -> {
      assertThat(column(error + "'missing'")).singleElement().asString().contains("no tenant");
      assertThat(column(error + "'unknown'")).hasSize(1);
    });
    assertThat(DIGESTS).doesNotContainKeys("", "t51");
  }

  @Test
  void clearsTheTenantAfterTheHandler() {
    for (String tenant : List.of("t1", "t51")) {
      assertThat(runOnThisThread(receiptTask(tenant), 6)).isEqualTo(TENANTS.contains(tenant));
      assertThat(Tenant.CURRENT.get()).isNull();
      assertThat(context.getBean(JdbcTemplate.class)
          .queryForObject("select current_schema()", String.class)).isEqualTo("public");
    }
  }

  @Test
  void skipsDuplicatesWithTheSharedInbox() {
    for (String tenant : List.of("t1", "t2")) {
      TaskContext task = receiptTask(tenant);
      assertThat(runOnThisThread(task, 7)).isTrue();
      assertThat(runOnThisThread(task, 7)).isTrue();
      assertThat(receipts(tenant, 7)).hasSize(1);
      assertThat(column("select event_id from outrider.inbox_events")).contains(task.id());
    }
  }

  @Test
  void schedulesOneTaskForEachTenant() {
    String makeDue = "update outrider.outbox_task_schedules set next_at = 1 where next_at > 0";
    eventually(() -> assertThat(db.jdbc().update(makeDue)).isOne());
    eventually(() -> assertThat(DIGESTS).containsOnlyKeys(TENANTS));
    DIGESTS.forEach((tenant, schema) -> assertThat(schema).isEqualTo(tenant));
  }

  private static void as(String tenant, Runnable work) {
    Tenant.CURRENT.set(tenant);
    try {
      work.run();
    } finally {
      Tenant.CURRENT.remove();
    }
  }

  private static Boolean enqueue(Task task) {
    return transaction.execute(status -> outbox.enqueue(task));
  }

  private static TaskContext receiptTask(String tenant) {
    String id = UUID.randomUUID().toString();
    return new TaskContext(id, "SendReceipt", "", 1, Map.of("tenant", tenant));
  }

  private static boolean runOnThisThread(TaskContext task, long order) {
    return context.getBean(TaskHandlers.class).run(task, new SendReceipt(order, "")).isComplete();
  }

  private static String event(String tenant, long order) {
    return tenant + " {\"id\":" + order + "}";
  }

  private static List<String> receipts(String tenant, long order) {
    return column("select customer from " + tenant + ".receipts where order_id = " + order);
  }

  private static List<String> column(String sql) {
    return db.jdbc().queryForList(sql, String.class);
  }

  private static void eventually(ThrowingRunnable assertion) {
    Awaitility.await().atMost(Duration.ofMinutes(2)).pollInterval(Duration.ofMillis(20))
        .untilAsserted(assertion);
  }
}
