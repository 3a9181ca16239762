package dev.outrider.jdbc;

import dev.outrider.Task;
import dev.outrider.TaskStatus;
import dev.outrider.internal.Row;
import java.nio.charset.StandardCharsets;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Locale;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.springframework.dao.DataAccessException;

/** Reads a task by its ID, or by its type and unique key. */
final class TaskLookup {
  private static final String SELECT = "SELECT %s AS task_id, CASE"
      + " WHEN status = 'DONE' THEN 'Completed' WHEN status = 'FAILED' THEN 'Failed'"
      + " WHEN status = 'DISCARDED' THEN 'Canceled'"
      + " WHEN status = 'RUNNING' AND cancel_requested_at IS NOT NULL THEN 'Cancel requested'"
      + " WHEN status = 'RUNNING' THEN 'Running'"
      + " WHEN available_at IS NULL OR available_at <= %s THEN 'Queued'"
      + " WHEN attempts > 0 OR substr(error, 1, 10) = 'deferred: ' THEN 'Retrying'"
      + " ELSE 'Scheduled' END AS state, attempts, %s AS due"
      + ", CASE WHEN status <> 'DONE' THEN %s END AS error"
      + ", CASE WHEN status = 'DONE' THEN %s END AS result FROM ";
  private static final String POSTGRES_SELECT = SELECT.formatted("task_id::text",
      "clock_timestamp()", "(extract(epoch from available_at) * 1000000)::bigint",
      "error", "result");
  /** Bytes do not depend on the connection's character set. */
  private static final String MYSQL_SELECT = SELECT.formatted(
      "lower(insert(insert(insert(insert(hex(task_id),"
          + " 9, 0, '-'), 14, 0, '-'), 19, 0, '-'), 24, 0, '-'))",
      Insert.MYSQL_NOW, "available_at", "CAST(error AS BINARY)",
      "CAST(coalesce(long_result, result) AS BINARY)");
  /**
   * Selects the failed task that has freed a key, unless a newer task has taken the key since
   * then. The lengths are compared because MySQL ignores trailing spaces.
   */
  private static final String SELECT_FAILED = "SELECT max(id) FROM %1$s AS f"
      + " WHERE task_type = ? AND failed_key = ? AND length(failed_key) = length(?)"
      + " AND status = 'FAILED' AND NOT superseded AND NOT EXISTS (SELECT 1 FROM %1$s AS n"
      + " WHERE n.unique_key = ? AND length(n.unique_key) = length(?)"
      + " AND n.task_type = f.task_type AND n.id > f.id)";
  /** The addition prevents a scan of the primary key. */
  private static final String NEWEST = " ORDER BY id + 0 DESC LIMIT 1";
  private static final String GRANT =
      "grant SELECT on the table: outrider migrate grants --with task-lookup";

  private final Database database;
  private final boolean mysql;

  TaskLookup(Database database) {
    this.database = database;
    mysql = database.dialect() == Dialect.MYSQL;
  }

  Optional<TaskStatus> byId(UUID id) {
    return find(hasId() + NEWEST, id.toString());
  }

  @Nullable Long rowId(UUID id) {
    String sql = "SELECT id FROM " + database.name(Table.TASKS) + " WHERE " + hasId() + NEWEST;
    return database
        .queryWithGrant(Table.TASKS, GRANT, sql, (row, n) -> row.getLong(1), id.toString())
        .stream().findFirst().orElse(null);
  }

  String hasId() {
    return mysql ? "task_id = unhex(replace(?, '-', ''))" : "task_id = ?::uuid";
  }

  Optional<TaskStatus> byKey(Row<Task> row) {
    String type = row.message().getType();
    String key = row.key();
    String table = database.name(Table.TASKS);
    String holds = mysql
        ? "unique_now = ?"
        : "unique_key = ? AND (unique_kept OR " + TaskChange.UNFINISHED + ")";
    String where = "id = coalesce((SELECT id FROM " + table + " WHERE task_type = ? AND " + holds
        + "), (" + SELECT_FAILED.formatted(table) + "))";
    return find(where, type, mysql ? UniqueTasks.indexKey(row) : key, type, key, key, key, key);
  }

  /** Like {@link #byKey}, but finds nothing if the user lacks the privilege. */
  Optional<TaskStatus> byKeyIfAllowed(Row<Task> row) {
    // On PostgreSQL, a denied query would abort the transaction.
    String check = "SELECT 1 WHERE has_table_privilege(?::text, 'SELECT')";
    if (!mysql
        && database.query(Table.TASKS, check, (r, n) -> n, database.name(Table.TASKS)).isEmpty()) {
      return Optional.empty();
    }
    try {
      return byKey(row);
    } catch (DataAccessException e) {
      if (UniqueTasks.selectDenied(e)) {
        return Optional.empty();
      }
      throw e;
    }
  }

  private Optional<TaskStatus> find(String where, Object... arguments) {
    String sql =
        (mysql ? MYSQL_SELECT : POSTGRES_SELECT) + database.name(Table.TASKS) + " WHERE " + where;
    return database.queryWithGrant(Table.TASKS, GRANT, sql, (row, n) -> status(row), arguments)
        .stream().findFirst();
  }

  private TaskStatus status(ResultSet row) throws SQLException {
    String id = row.getString("task_id");
    String state = row.getString("state").toUpperCase(Locale.ROOT).replace(' ', '_');
    long micros = row.getLong("due");
    Instant due = row.wasNull() ? null : Instant.EPOCH.plus(micros, ChronoUnit.MICROS);
    return new TaskStatus(id == null ? null : UUID.fromString(id), TaskStatus.State.valueOf(state),
        row.getInt("attempts"), due, text(row, "error"), text(row, "result"));
  }

  private @Nullable String text(ResultSet row, String column) throws SQLException {
    if (!mysql) {
      return row.getString(column);
    }
    byte[] bytes = row.getBytes(column);
    return bytes == null ? null : new String(bytes, StandardCharsets.UTF_8);
  }
}
