package dev.outrider.jdbc;

import dev.outrider.Task;
import dev.outrider.TaskStatus;
import dev.outrider.internal.Row;
import dev.outrider.jdbc.Insert.Assignment;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/** Cancels, stops, moves or replaces the task that holds a row's type and unique key. */
final class TaskChange {
  static final String UNFINISHED = "status IN ('PENDING', 'RUNNING', 'FAILED')";
  /** A + after the worker's name marks a running task whose row holds a replacement. */
  private static final String REPLACED = "status = 'RUNNING' AND claimed_by LIKE '%+'";
  /** Removes the history of a replaced task from its row. */
  private static final String RESET = "created_at = DEFAULT, attempts = 0, error = NULL,"
      + " errors = NULL, cancel_requested_at = NULL,"
      + " status = CASE WHEN status = 'RUNNING' THEN 'RUNNING' ELSE 'PENDING' END";
  /** Unlike DO NOTHING, this locks the existing row. */
  private static final String LOCK_DUPLICATE = " ON CONFLICT (task_type, unique_key)"
      + " WHERE unique_kept OR " + UNFINISHED + " DO UPDATE SET attempts = 0 WHERE false";

  /** An UPDATE: the assignments of content, the others with their arguments, and a condition. */
  private record Update(
      List<Assignment> bound, List<String> computed, List<?> arguments, String condition) {
    Update(List<Assignment> bound, List<String> computed, String condition) {
      this(bound, computed, List.of(), condition);
    }
  }

  private final Database database;
  private final PayloadColumn payloadColumn;
  private final Row<Task> row;
  private final boolean mysql;
  private final String table;
  private final Insert insert;

  TaskChange(Database database, PayloadColumn payloadColumn, Row<Task> row) {
    this.database = database;
    this.payloadColumn = payloadColumn;
    this.row = row;
    mysql = database.dialect() == Dialect.MYSQL;
    table = database.name(Table.TASKS);
    insert = Insert.of(database.dialect(), payloadColumn, table, List.of(row)).get(0);
  }

  boolean cancel() {
    String condition = " AND (status <> 'RUNNING' OR " + REPLACED + ")";
    return apply(new Update(List.of(), cancellation(database), condition)) || cancelFailed();
  }

  boolean stop() {
    return apply(new Update(List.of(), cancellation(database), "")) || cancelFailed();
  }

  /** Discards the failed task that has freed the key, which an operator could still redrive. */
  private boolean cancelFailed() {
    return new TaskLookup(database).byKeyIfAllowed(row)
        .filter(status -> status.state() == TaskStatus.State.FAILED)
        .map(TaskStatus::id)
        .map(id -> stopById(database, id))
        .orElse(false);
  }

  /** The UPDATE checks the ID again, because a replacement may have taken the row. */
  static boolean stopById(Database database, UUID id) {
    var lookup = new TaskLookup(database);
    // Without coalesce, MariaDB would use the index of task_id, and lock a range of it.
    String sql = "UPDATE " + database.name(Table.TASKS)
        + " SET " + String.join(", ", cancellation(database))
        + " WHERE id = ? AND coalesce(" + lookup.hasId() + ", false) AND " + UNFINISHED;
    Long rowId = lookup.rowId(id);
    return rowId != null && database.update(Table.TASKS, sql, rowId, id.toString()) > 0;
  }

  private static List<String> cancellation(Database database) {
    String now = database.dialect() == Dialect.MYSQL ? Insert.MYSQL_NOW : "clock_timestamp()";
    // The status is last, because on MySQL an assignment sees the earlier ones.
    return List.of(
        "cancel_requested_at = CASE WHEN status = 'RUNNING' THEN " + now + " END",
        "done_at = CASE WHEN status <> 'RUNNING' THEN " + now + " END",
        "unique_kept = (unique_kept AND status = 'RUNNING')",
        "status = CASE WHEN status = 'RUNNING' THEN 'RUNNING' ELSE 'DISCARDED' END");
  }

  boolean move() {
    List<Assignment> time =
        insert.content().stream().filter(value -> value.column().equals("available_at")).toList();
    // MySQL counts only the rows that change.
    List<String> computed = mysql ? List.of("asked = asked + 1") : List.of();
    return apply(new Update(time, computed, " AND (status = 'PENDING' OR " + REPLACED + ")"));
  }

  boolean replace() {
    var update = new Update(insert.content(), List.of(RESET, markClaim("+")), "");
    if (!apply(update)) {
      // An INSERT that adds nothing locks the row with the key, which then cannot finish.
      if (insertOrLock()) {
        return true;
      }
      if (!byKey(update)) {
        return false;
      }
    }
    new Takeover(database, payloadColumn).leaveCanceledBatch(row);
    return true;
  }

  /**
   * Replaces the task if it satisfies a condition, and makes further assignments. If the key has
   * become free, it inserts the task instead.
   */
  boolean replaceIf(String condition, String mark, List<String> further, List<?> arguments) {
    var computed = new ArrayList<>(List.of(RESET, markClaim(mark)));
    computed.addAll(further);
    return apply(new Update(insert.content(), computed, arguments, " AND (" + condition + ")"))
        || insert.added(database.update(Table.TASKS, insert.sql(), insert.arguments())) > 0;
  }

  void leaveBatch(String mark) {
    apply(new Update(List.of(), List.of("member_key = NULL, batch = NULL", markClaim(mark)), ""));
  }

  /** Returns the assignment that marks a running task as replaced. */
  private String markClaim(String mark) {
    return mysql
        ? "claimed_by = concat(trim(TRAILING '+' FROM claimed_by), '" + mark + "')"
        : "claimed_by = rtrim(claimed_by, '+') || '" + mark + "'";
  }

  private boolean insertOrLock() {
    String sql = insert.sql();
    if (!mysql) {
      sql = sql.substring(0, sql.length() - Insert.DO_NOTHING.length()) + LOCK_DUPLICATE;
    }
    return insert.added(database.update(Table.TASKS, sql, insert.arguments())) > 0;
  }

  /** On MySQL, an UPDATE of an absent key would lock a range of the unique index. */
  private boolean apply(Update update) {
    if (!mysql) {
      return byKey(update);
    }
    List<Long> ids = database.query(Table.TASKS, "SELECT id FROM " + table + " WHERE " + key(),
        (result, n) -> result.getLong(1), keyArguments().toArray());
    return !ids.isEmpty() && run(update, "id = ?", ids);
  }

  private boolean byKey(Update update) {
    return run(update, key(), keyArguments());
  }

  private String key() {
    return "task_type = ? AND " + (mysql ? "unique_now" : "unique_key") + " = ?";
  }

  private List<String> keyArguments() {
    return List.of(row.message().getType(), mysql ? UniqueTasks.indexKey(row) : row.key());
  }

  private boolean run(Update update, String where, List<?> whereArguments) {
    var assignments = new ArrayList<String>();
    var arguments = new ArrayList<@Nullable Object>();
    for (Assignment value : update.bound()) {
      assignments.add(value.column() + " = " + value.expression());
      arguments.add(value.argument());
    }
    assignments.addAll(update.computed());
    arguments.addAll(update.arguments());
    arguments.addAll(whereArguments);
    String sql = "UPDATE " + table + " SET " + String.join(", ", assignments)
        + " WHERE " + where + " AND " + UNFINISHED + update.condition();
    return database.update(Table.TASKS, sql, arguments.toArray()) > 0;
  }
}
