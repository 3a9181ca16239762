package dev.outrider.actuate;

import dev.outrider.jdbc.Database;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.DoubleSupplier;
import java.util.function.Supplier;
import org.springframework.dao.DataAccessException;

/** Reads the status of each table once. Outrider's own tables need no running relay. */
final class StatusReader {
  static final String EVENTS = "outbox_events";
  static final String TASKS = "outbox_tasks";

  /** An error or a deferral moves available_at, but the task still waits. */
  private static final String WAITING_TASKS =
      """
      select 0 as destination, case when error is null then %s else {created_at} end as since
      from outbox_tasks where status in ('PENDING', 'RUNNING') and (%s or error is not null)
      order by id {limit}
      """.formatted(Backlog.SINCE, Backlog.DUE);

  private static final String ROW_LAYOUT_EVENTS =
      """
      select 0 as destination, %s as since from outbox_events where state = 'PENDING' and %s
      order by available_at, id {limit}
      """.formatted(Backlog.SINCE, Backlog.DUE);

  private final Queries queries;
  private final Samples samples;
  private final List<String> migrations;
  private final boolean hasSamples;

  private StatusReader(Queries queries) {
    this.queries = queries;
    samples = new Samples(queries);
    migrations = queries.strings("select concat(set_name, '/', name) from outbox_migrations");
    hasSamples = migrations.contains("ops/samples");
  }

  /** Returns the status by table name, or throws if it cannot find out which tables exist. */
  static Map<String, TableStatus> read(Database database, int timeoutSeconds) {
    return new StatusReader(new Queries(database, timeoutSeconds)).tables();
  }

  private Map<String, TableStatus> tables() {
    var tables = new TreeMap<String, TableStatus>();
    if (migrations.contains("stream/outbox")) {
      tables.put(EVENTS, events());
    }
    if (migrations.contains("tasks/tasks")) {
      tables.put(TASKS, tasks());
    }
    if (hasSamples) {
      try {
        samples.tables().forEach(table -> tables.computeIfAbsent(table, this::adopted));
      } catch (DataAccessException e) {
        if (tables.isEmpty()) {
          throw e;
        }
        tables.values().forEach(status -> status.explain(TableStatus.reasonOf(e)));
      }
    }
    return tables;
  }

  private TableStatus events() {
    TableStatus status;
    String relays = "outbox_relays";
    if (migrations.contains("stream/converting")) {
      status = new TableStatus();
      status.explain("the outbox is being converted to the stream layout");
    } else if (queries.mysql && !migrations.contains("stream/stream")) {
      status = own(EVENTS, () -> Backlog.of(queries, ROW_LAYOUT_EVENTS),
          () -> queries.count("from outbox_events where state = 'FAILED'"));
    } else {
      var stream = new EventStream(queries);
      status = own(EVENTS, stream::backlog, stream::failed);
      relays = stream.relaysTable();
    }
    String ages = "select " + queries.age("seen_at") + " from " + relays;
    status.attempt(() -> status.set(Metric.LAST_SEEN, lastSeenRelay(ages)));
    return status;
  }

  /** A relay deletes its row when it stops, but its samples remain. */
  private double lastSeenRelay(String ages) {
    return queries.list(ages, (row, n) -> row.getDouble(1)).stream().min(Double::compare)
        .orElseGet(() -> hasSamples ? samples.lastSeen(EVENTS) : Double.POSITIVE_INFINITY);
  }

  private TableStatus tasks() {
    TableStatus status = own(TASKS, () -> Backlog.of(queries, WAITING_TASKS),
        () -> queries.count("from outbox_tasks where status = 'FAILED'"));
    if (hasSamples) {
      status.attempt(() -> status.set(Metric.LAST_SEEN, samples.lastSeen(TASKS)));
    } else {
      status.explain("workers record themselves in the ops tables: outrider migrate up --set ops");
    }
    return status;
  }

  private TableStatus own(String table, Supplier<Backlog> backlog, DoubleSupplier failed) {
    var status = new TableStatus();
    if (queries.hidesRows(table)) {
      status.explain("row-level security can hide rows from this role");
    } else {
      status.attempt(() -> backlog.get().addTo(status));
      status.attempt(() -> status.set(Metric.FAILED, failed.getAsDouble()));
    }
    return status;
  }

  private TableStatus adopted(String table) {
    var status = new TableStatus();
    status.attempt(() -> samples.readCounts(table, status));
    status.attempt(() -> status.set(Metric.LAST_SEEN, samples.lastSeen(table)));
    return status;
  }
}
