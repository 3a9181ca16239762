package dev.outrider.actuate;

import java.util.List;

/** The due and unfinished rows of a table, for the destination that is furthest behind. */
record Backlog(double count, double oldestAge) {
  static final Backlog EMPTY = new Backlog(0, 0);

  /** When a row of outbox_events or outbox_tasks first became due, unless it was retried. */
  static final String SINCE = "greatest({created_at}, coalesce(available_at, {created_at}))";

  static final String DUE = "(available_at is null or available_at <= {now})";

  /** Summarizes a query with the columns destination and since. */
  static Backlog of(Queries queries, String rows) {
    return worst(queries.list(
        "select count(*), " + queries.age("min(since)") + " from (" + rows + ") waiting"
            + " where since <= {now} group by destination",
        (row, n) -> new Backlog(row.getDouble(1), row.getDouble(2))));
  }

  static Backlog worst(List<Backlog> destinations) {
    return destinations.stream().reduce(EMPTY, (a, b) ->
        new Backlog(Math.max(a.count, b.count), Math.max(a.oldestAge, b.oldestAge)));
  }

  void addTo(TableStatus status) {
    status.set(Metric.BACKLOG, count);
    status.set(Metric.OLDEST_AGE, oldestAge);
  }
}
