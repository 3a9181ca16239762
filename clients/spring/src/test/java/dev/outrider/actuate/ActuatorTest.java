package dev.outrider.actuate;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import dev.outrider.TestDatabase;
import dev.outrider.jdbc.Database;
import dev.outrider.migration.MigrationSet;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.binder.MeterBinder;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.test.util.ReflectionTestUtils;

class ActuatorTest {
  private static ApplicationContextRunner runner(DataSource dataSource) {
    return new ApplicationContextRunner()
        .withConfiguration(AutoConfigurations.of(OutriderActuatorAutoConfiguration.class))
        .withBean(Database.class, () -> new Database(dataSource, null));
  }

  /** The class of the indicator depends on the version of Spring Boot. */
  private static void awaitHealth(ApplicationContext context, String... parts) {
    await().atMost(Duration.ofMinutes(1)).pollDelay(Duration.ZERO).untilAsserted(() -> {
      Object health = ReflectionTestUtils.invokeMethod(context.getBean("outriderHealthIndicator"), "health");
      assertThat(health).asString().startsWith(parts[0]).contains(parts);
    });
  }

  private static double gauge(ApplicationContext context, String name) {
    var registry = new SimpleMeterRegistry();
    context.getBean(MeterBinder.class).bindTo(registry);
    return registry.get(name).tag("table", "outbox_tasks").gauge().value();
  }

  @Test
  void isDownOnlyAboveAConfiguredAge() {
    try (var database = TestDatabase.empty(TestDatabase.Server.POSTGRES)) {
      database.migrate("--set", "tasks");
      database.jdbc().update("insert into outbox_tasks (task_type, status, created_at)"
          + " select 'T', unnest(array['PENDING', 'FAILED', 'FAILED']), now() - interval '1 day'");
      var runner = runner(database.dataSource());
      runner.run(context -> {
        awaitHealth(context, "UP", "backlog=1,", "failed=2,", "lastSeenSeconds=unknown", "--set ops");
        assertThat(gauge(context, "outrider.table.backlog")).isOne();
        assertThat(gauge(context, "outrider.table.failed")).isEqualTo(2);
        assertThat(gauge(context, "outrider.table.oldest.age")).isBetween(86_400.0, 90_000.0);
        assertThat(gauge(context, "outrider.table.last.seen")).isNaN();
      });
      runner.withPropertyValues("outrider.health.max-age=2d").run(context -> awaitHealth(context, "UP"));
      runner.withPropertyValues("outrider.health.max-age=1h").run(context -> awaitHealth(context, "DOWN"));
      runner.withPropertyValues("management.health.defaults.enabled=false")
          .run(context -> assertThat(context).doesNotHaveBean("outriderHealthIndicator"));

      // A predefined role that has no privileges on tables.
      var restricted = runner(new DriverManagerDataSource(database.jdbcUrl() + "&options=-c%20role=pg_monitor"));
      for (String[] step : List.of(
          new String[] {"select 1", "denied for table outbox_migrations; grant"},
          new String[] {"grant select on outbox_migrations to pg_monitor", "denied for table outbox_tasks; grant"},
          new String[] {"grant select on outbox_tasks to pg_monitor; alter table outbox_tasks enable row level security", "row-level security"})) {
        database.jdbc().execute(step[0]);
        restricted.run(context -> {
          awaitHealth(context, "UNKNOWN", "backlog=unknown", step[1]);
          assertThat(gauge(context, "outrider.table.backlog")).isNaN();
        });
      }
    }
  }

  @Test
  void omitsGaugesOnlyForMissingOrExcludedTables() {
    var status = new TableStatus();
    var existing = new AtomicReference<>(Map.of("outbox_tasks", status));
    var millis = new AtomicLong();
    var cache = new StatusCache(() -> Objects.requireNonNull(existing.get(), "the database is down"), () -> millis.addAndGet(10_000));
    var registry = new SimpleMeterRegistry();
    try (var gauges = new Gauges(cache, Set.of(MigrationSet.STREAM, MigrationSet.TASKS))) {
      gauges.bindTo(registry);
      assertThat(tables(registry)).containsExactly("outbox_events", "outbox_tasks");
      awaitTables(cache, registry, "outbox_tasks");
      existing.set(null);
      await().until(() -> cache.tables().get("outbox_tasks") != status);
      assertThat(tables(registry)).containsExactly("outbox_tasks");
      existing.set(Map.of("jobs", status, "outbox_events", status, "outbox_tasks", status));
      awaitTables(cache, registry, "jobs", "outbox_events", "outbox_tasks");
    }

    // No gauge exists at first, and nothing reads the cache.
    var other = new SimpleMeterRegistry();
    try (var gauges = new Gauges(new StatusCache(existing::get, millis::get), Set.of(MigrationSet.ROWS, MigrationSet.OPS))) {
      gauges.bindTo(other);
      await().untilAsserted(() -> assertThat(tables(other)).containsExactly("jobs"));
    }
  }

  private static void awaitTables(StatusCache cache, SimpleMeterRegistry registry, String... expected) {
    await().untilAsserted(() -> {
      cache.tables();
      assertThat(tables(registry)).containsExactly(expected);
    });
  }

  private static List<String> tables(SimpleMeterRegistry registry) {
    return registry.getMeters().stream().map(meter -> meter.getId().getTag("table")).distinct().sorted().toList();
  }

  @Test
  void sharesOneQueryAndDoesNotWaitForIt() {
    var reads = new AtomicInteger();
    var responses = new Semaphore(0);
    var millis = new AtomicLong();
    var cache = new StatusCache(() -> {
      var status = new TableStatus();
      status.set(Metric.BACKLOG, reads.incrementAndGet());
      responses.acquireUninterruptibly();
      return Map.of("jobs", status, "outbox_events", status, "outbox_tasks", status);
    }, millis::get);
    var registry = new SimpleMeterRegistry();
    new Gauges(cache, EnumSet.allOf(MigrationSet.class)).bindTo(registry);
    assertThat(reads).hasValue(0);

    assertThat(registry.get("outrider.table.backlog").gauges()).map(Gauge::value).containsExactly(Double.NaN, Double.NaN);
    responses.release();
    Gauge jobs = await().until(() -> registry.find("outrider.table.backlog").tag("table", "jobs").gauge(), gauge -> gauge != null);
    assertThat(jobs.value()).isOne();
    assertThat(reads).hasValue(1);

    millis.set(60_000);
    await().until(() -> jobs.value() == 1 && reads.get() == 2);
    millis.set(600_000);
    assertThat(jobs.value()).isNaN();
    responses.release();
    await().until(() -> jobs.value() == 2);
  }
}
