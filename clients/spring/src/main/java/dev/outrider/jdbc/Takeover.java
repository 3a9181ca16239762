package dev.outrider.jdbc;

import dev.outrider.Task;
import dev.outrider.internal.Row;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.OptionalInt;
import java.util.stream.Collectors;
import java.util.stream.Gatherers;
import org.jspecify.annotations.Nullable;
import org.springframework.dao.DataAccessException;

/**
 * Stores tasks in the rows of the tasks that hold their keys and are being canceled.
 *
 * <p>A task keeps its unique key until a worker has finished canceling it. An INSERT drops a task
 * with that key as a duplicate, and neither would run. A takeover therefore follows each INSERT
 * that has dropped a task.
 *
 * <p>A duplicate must not fail, so a takeover uses only the columns that the role can read. On
 * PostgreSQL it asks the catalog first, because a denied query would abort the transaction.
 */
final class Takeover {
  private static final int MAX_KEYS = 500;
  /** Also asks the handler to stop. The column cancel_requested_at would cancel the replacement. */
  private static final String STOPPED = "++";
  private static final String READ_SIGHT = "SELECT CASE WHEN count(*) = 8"
      + " AND has_table_privilege(to_regclass(?::text), 'SELECT') THEN 2"
      + " WHEN count(*) FILTER (WHERE attname NOT IN ('batch', 'member_key')) = 6 THEN 1 ELSE 0 END"
      + " FROM pg_attribute WHERE attrelid = to_regclass(?::text) AND attname IN ('task_type',"
      + " 'unique_key', 'unique_kept', 'status', 'claimed_by', 'cancel_requested_at', 'batch',"
      + " 'member_key') AND has_column_privilege(attrelid, attnum, 'SELECT')"
      + " AND has_table_privilege(attrelid, 'UPDATE')";

  /** The kinds of cancellation that the role can read. */
  private enum Sight { NOTHING, STOPS, BATCHES }

  private final Database database;
  private final PayloadColumn payloadColumn;
  private final boolean mysql;
  private final String table;
  private final String inCanceledBatch;
  private Sight sight = Sight.BATCHES;

  Takeover(Database database, PayloadColumn payloadColumn) {
    this.database = database;
    this.payloadColumn = payloadColumn;
    mysql = database.dialect() == Dialect.MYSQL;
    table = database.name(Table.TASKS);
    // The parent's cancellation reaches the batch only at the next sweep.
    String batches = database.name(Table.BATCHES);
    inCanceledBatch = "coalesce((SELECT 'CANCELED' IN (b.status, p.status) FROM " + batches
        + " AS b LEFT JOIN " + batches + " AS p ON p.name = b.parent WHERE b.name = batch"
        + (mysql ? " /*M!110602 LOCK IN SHARE MODE */" : "") + "), false)"; // see countHolders
  }

  /** Stores those of some inserted or dropped tasks that no task absorbs, and counts them. */
  int storeDropped(List<Row<Task>> rows) {
    var first = new LinkedHashMap<List<String>, Row<Task>>();
    UniqueTasks.sort(rows).stream().filter(row -> row.key() != null)
        .forEach(row -> first.putIfAbsent(List.of(row.message().getType(), key(row)), row));
    if (first.isEmpty()) {
      return 0;
    }
    readSight();
    var byType = first.values().stream().collect(Collectors.groupingBy(
        row -> row.message().getType(), LinkedHashMap::new, Collectors.toList()));
    return byType.values().stream()
        .flatMap(ofType -> ofType.stream().gather(Gatherers.windowFixed(MAX_KEYS)))
        .mapToInt(this::search).sum();
  }

  /** Keeps a stored replacement from being canceled with the batch of the replaced task. */
  void leaveCanceledBatch(Row<Task> row) {
    readSight();
    // The query is first, because on MySQL the UPDATE would also lock an open batch.
    if (sight == Sight.BATCHES && countHolders(List.of(row), inCanceledBatch).orElse(0) > 0) {
      new TaskChange(database, payloadColumn, row).leaveBatch(STOPPED);
    }
  }

  private void readSight() {
    if (!mysql) {
      int level = count(READ_SIGHT, List.of(database.name(Table.BATCHES), table)).orElse(0);
      sight = Sight.values()[level];
    }
  }

  /** Finds by bisection the tasks that are neither stored nor absorbed, and stores them. */
  private int search(List<Row<Task>> rows) {
    int settled = countSettled(rows);
    if (settled == rows.size()) {
      return 0;
    }
    if (settled == 0) {
      return rows.stream().mapToInt(this::store).sum();
    }
    int half = (rows.size() + 1) / 2;
    return search(rows.subList(0, half)) + search(rows.subList(half, rows.size()));
  }

  /**
   * Counts the tasks that need no takeover. A key that is free does need one, because its task may
   * have been canceled since the INSERT. A member is settled if its batch has its member key.
   */
  private int countSettled(List<Row<Task>> rows) {
    while (sight != Sight.NOTHING) {
      OptionalInt settled = rows.stream().allMatch(row -> row.memberKey() != null)
          ? countMembers(rows)
          : countHolders(rows, "NOT (" + beingCanceled(false) + ")");
      if (settled.isPresent()) {
        return settled.getAsInt();
      }
      sight = Sight.values()[sight.ordinal() - 1];
    }
    return rows.size();
  }

  private int store(Row<Task> row) {
    var assignments = new ArrayList<String>();
    var arguments = new ArrayList<@Nullable Object>();
    assignments.add(mysql ? "unique_kept = ?" : "unique_kept = ?::boolean");
    arguments.add(row.message().isOnce());
    if (row.batch() != null) {
      assignments.add("member_key = ?, batch = ?");
      arguments.add(row.memberKey());
      arguments.add(row.batch());
    } else if (sight == Sight.BATCHES) {
      // The batch is last, because on MySQL an assignment sees the earlier ones.
      String kept = "CASE WHEN NOT " + inCanceledBatch + " THEN ";
      assignments.add("member_key = " + kept + "member_key END, batch = " + kept + "batch END");
    }
    return new TaskChange(database, payloadColumn, row)
        .replaceIf(beingCanceled(row.batch() != null), STOPPED, assignments, arguments) ? 1 : 0;
  }

  /** Returns the condition for a task that absorbs no enqueue. */
  private String beingCanceled(boolean forMember) {
    String stopped = "status = 'RUNNING' AND cancel_requested_at IS NOT NULL";
    if (forMember) { // the row must not leave an open batch, which would then complete without it
      stopped += " AND batch IS NULL";
    }
    if (sight == Sight.BATCHES) {
      stopped += " OR " + inCanceledBatch;
    }
    return "NOT unique_kept AND (" + stopped + ")";
  }

  private OptionalInt countMembers(List<Row<Task>> rows) {
    var arguments = new ArrayList<@Nullable String>();
    arguments.add(rows.getFirst().batch());
    rows.forEach(row -> arguments.add(row.memberKey()));
    return count(
        "SELECT count(*) FROM " + table + " WHERE batch = ? AND member_key" + in(rows), arguments);
  }

  private OptionalInt countHolders(List<Row<Task>> rows, String condition) {
    var arguments = new ArrayList<>(List.of(rows.getFirst().message().getType()));
    rows.forEach(row -> arguments.add(key(row)));
    // On MariaDB 11.6.2 and later, a snapshot would make concurrent updates fail.
    String from = mysql
        ? " /*M!110602 FORCE INDEX (outbox_tasks_unique_idx) */ WHERE task_type = ? AND unique_now"
        : " WHERE task_type = ? AND unique_key";
    String end =
        mysql ? " /*M!110602 FOR UPDATE */" : " AND (unique_kept OR " + TaskChange.UNFINISHED + ")";
    return count(
        "SELECT count(*) FROM " + table + from + in(rows) + " AND " + condition + end, arguments);
  }

  /** Returns nothing if MySQL refuses the query for a missing privilege. */
  private OptionalInt count(String sql, List<?> arguments) {
    try {
      return database.query(Table.TASKS, sql, (row, n) -> row.getLong(1), arguments.toArray())
          .stream().mapToInt(Long::intValue).findFirst();
    } catch (DataAccessException e) {
      if (UniqueTasks.selectDenied(e)) {
        return OptionalInt.empty();
      }
      throw e;
    }
  }

  private String key(Row<Task> row) {
    return mysql ? UniqueTasks.indexKey(row) : String.valueOf(row.key());
  }

  private static String in(List<Row<Task>> rows) {
    return " IN (" + String.join(", ", Collections.nCopies(rows.size(), "?")) + ")";
  }
}
