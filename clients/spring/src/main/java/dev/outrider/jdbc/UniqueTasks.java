package dev.outrider.jdbc;

import dev.outrider.Task;
import dev.outrider.internal.Row;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.function.ToIntFunction;
import org.springframework.dao.DataAccessException;

/**
 * Writes tasks in the order in which all clients lock unique keys. On MySQL, it counts known
 * duplicates by primary key: under REPEATABLE READ, an INSERT of a duplicate would lock the end of
 * the table until the transaction ends.
 */
final class UniqueTasks {
  private static final int MAX_LOOKUP = 100;
  private static final Comparator<Row<Task>> LOCK_ORDER = Comparator.comparing(
      row -> (row.message().getType() + '\0' + indexKey(row)).getBytes(StandardCharsets.UTF_8),
      Arrays::compareUnsigned);

  private record Existing(int position, long id) {}

  private final Database database;
  private final ToIntFunction<List<Row<Task>>> insert;

  UniqueTasks(Database database, ToIntFunction<List<Row<Task>>> insert) {
    this.database = database;
    this.insert = insert;
  }

  /** Sorts the tasks that have a unique key. The others keep their positions. */
  static List<Row<Task>> sort(List<Row<Task>> rows) {
    Iterator<Row<Task>> unique =
        rows.stream().filter(row -> row.key() != null).sorted(LOCK_ORDER).iterator();
    var sorted = new ArrayList<>(rows);
    sorted.replaceAll(row -> row.key() == null ? row : unique.next());
    return sorted;
  }

  /** Returns how many tasks were new. */
  int write(List<Row<Task>> tasks) {
    List<Row<Task>> rows = sort(tasks);
    if (database.dialect() != Dialect.MYSQL || rows.stream().allMatch(row -> row.key() == null)) {
      return insert.applyAsInt(rows);
    }
    int added = 0;
    int start = 0;
    Row<Task> previous = null;
    for (int i = 0; i < rows.size(); i++) {
      Row<Task> row = rows.get(i);
      // A group ends before a repeated key, which the next lookup then finds.
      boolean repeated =
          row.key() != null && previous != null && LOCK_ORDER.compare(previous, row) == 0;
      if (repeated || i - start == MAX_LOOKUP) {
        added += writeGroup(rows.subList(start, i));
        start = i;
      }
      previous = row.key() == null ? previous : row;
    }
    return added + writeGroup(rows.subList(start, rows.size()));
  }

  private int writeGroup(List<Row<Task>> rows) {
    // Changes no row if the task has released its key since the transaction's snapshot.
    String count = "UPDATE " + database.name(Table.TASKS)
        + " SET asked = asked + 1 WHERE id = ? AND unique_now IS NOT NULL";
    int added = 0;
    int next = 0;
    for (Existing task : find(rows)) {
      added += insert.applyAsInt(rows.subList(next, task.position())); // locks earlier keys first
      next = task.position() + database.update(Table.TASKS, count, task.id());
    }
    return added + insert.applyAsInt(rows.subList(next, rows.size()));
  }

  /** Finds the tasks that hold the keys of rows, without locking them. */
  private List<Existing> find(List<Row<Task>> rows) {
    var selects = new ArrayList<String>();
    var arguments = new ArrayList<String>();
    for (int i = 0; i < rows.size(); i++) {
      Row<Task> row = rows.get(i);
      if (row.key() != null) {
        // The comment disables the lookup on MariaDB 11.6.2 and later, where a snapshot makes
        // concurrent updates fail.
        selects.add("SELECT " + i + " AS n, id FROM " + database.name(Table.TASKS)
            + " WHERE task_type = ? AND unique_now = ? /*M!110602 AND FALSE */");
        arguments.addAll(List.of(row.message().getType(), indexKey(row)));
      }
    }
    if (selects.isEmpty()) {
      return List.of();
    }
    try {
      List<Existing> found = database.query(Table.TASKS, String.join(" UNION ALL ", selects),
          (result, n) -> new Existing(result.getInt(1), result.getLong(2)), arguments.toArray());
      return found.stream().sorted(Comparator.comparingInt(Existing::position)).toList();
    } catch (DataAccessException e) {
      if (selectDenied(e)) {
        return List.of();
      }
      throw e;
    }
  }

  /** Reports whether a user of MySQL lacks SELECT. The transaction remains usable. */
  static boolean selectDenied(DataAccessException error) {
    return error.getCause() instanceof SQLException cause
        && (cause.getErrorCode() == 1142 || cause.getErrorCode() == 1143);
  }

  /** Returns the value of the column unique_now. */
  static String indexKey(Row<Task> row) {
    return row.key() + ".";
  }
}
