package dev.outrider.jdbc;

import dev.outrider.Batch;
import dev.outrider.BatchException;
import dev.outrider.BatchStatus;
import dev.outrider.Task;
import dev.outrider.internal.Json;
import dev.outrider.internal.Row;
import java.nio.charset.StandardCharsets;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.ToIntFunction;
import java.util.stream.Gatherers;
import org.jspecify.annotations.Nullable;
import org.springframework.jdbc.core.RowMapper;

/** Creates, extends, reads and cancels batches. The Go package runs the same statements. */
final class Batches {
  private static final int MAX_LOOKUP = 500;
  private static final String SELECT = "SELECT b.status, %1$s AS task_id, (SELECT count(*)"
      + " FROM %2$s AS c WHERE c.parent = b.name AND c.ended_at IS NULL) AS waiting, m.*"
      + " FROM %2$s AS b, (SELECT count(CASE WHEN %3$s = 'PENDING' THEN 1 END) AS pending,"
      + " count(CASE WHEN %3$s = 'RUNNING' THEN 1 END) AS running,"
      + " count(CASE WHEN %3$s = 'DONE' THEN 1 END) AS completed,"
      + " count(CASE WHEN %3$s = 'FAILED' THEN 1 END) AS failed,"
      + " count(CASE WHEN %3$s = 'DISCARDED' THEN 1 END) AS canceled"
      + " FROM %4$s WHERE batch = ?) AS m WHERE b.name = ?";

  private final Database database;
  private final ToIntFunction<List<Row<Task>>> writeTasks;
  private final boolean mysql;
  private final String table;
  private final String thenId;

  Batches(Database database, ToIntFunction<List<Row<Task>>> writeTasks) {
    this.database = database;
    this.writeTasks = writeTasks;
    mysql = database.dialect() == Dialect.MYSQL;
    table = database.name(Table.BATCHES);
    thenId = mysql ? "task_id" : "task_id::text";
  }

  int create(Batch batch, @Nullable Row<Task> then, List<Row<Task>> members) {
    if (batch.getParent() != null && !lock(batch.getParent())) {
      return 0;
    }
    if (insert(batch, then) != 1) {
      throw new BatchException.Exists(batch.getName());
    }
    return write(batch.getName(), members);
  }

  int add(String name, List<Row<Task>> members) {
    if (!lock(name)) {
      return 0;
    }
    // On MySQL, an INSERT of a duplicate would lock the end of the table until the commit.
    Set<String> known = !mysql ? Set.of() : new HashSet<>(selectMembers(
        "CAST(member_key AS BINARY)", name, members,
        (row, n) -> new String(row.getBytes(1), StandardCharsets.UTF_8)));
    return write(name, members.stream().filter(row -> !known.contains(row.memberKey())).toList());
  }

  /**
   * Keeps workers from completing a batch. Returns false if it is canceled.
   *
   * <p>On MySQL, the lock of an absent name would block the creation of other batches. An ended
   * batch is therefore inserted if the name is absent, and then renamed to free the name. Workers
   * delete that row.
   */
  private boolean lock(String name) {
    if (mysql) {
      database.update(Table.BATCHES, "INSERT INTO " + table + " (name, status, ended_at)"
          + " VALUES (?, 'COMPLETED', 0) ON DUPLICATE KEY UPDATE asked = asked", name);
    }
    List<String> status = database.query(Table.BATCHES,
        "SELECT status FROM " + table + " WHERE name = ? FOR UPDATE",
        (row, n) -> row.getString(1), name);
    if (mysql && status.contains("COMPLETED")) {
      database.update(Table.BATCHES,
          "UPDATE " + table + " SET name = uuid() WHERE name = ? AND ended_at = 0", name);
    }
    if (status.isEmpty() || status.contains("COMPLETED")) {
      throw new BatchException.Closed(name);
    }
    return status.contains("OPEN");
  }

  /** Returns the driver's row count, which is 1 only if the name is new. */
  private int insert(Batch batch, @Nullable Row<Task> then) {
    String end = mysql ? Insert.COUNT_DUPLICATE : Insert.DO_NOTHING;
    if (then == null) {
      return database.update(
          Table.BATCHES, "INSERT INTO " + table + " (name) VALUES (?)" + end, batch.getName());
    }
    String values = "?, ?::uuid, ?, ?::bytea, ?, ?::json, ?, ?::smallint, ?";
    Task task = then.message();
    return database.update(Table.BATCHES, "INSERT INTO " + table + " (name, task_id, task_type,"
        + " payload, content_type, headers, group_key, priority, parent) VALUES ("
        + (mysql ? values.replaceAll("::\\w+", "") : values) + ")" + end,
        batch.getName(), then.id().toString(), task.getType(), then.payload(), then.contentType(),
        then.headers().isEmpty() ? null : Json.object(then.headers()),
        Objects.requireNonNullElse(task.getGroup(), ""), (long) task.getPriority(),
        batch.getParent());
  }

  /**
   * The INSERT drops a duplicate of either a member key or a unique key. The first kind is already
   * in the batch. The second is work for which the batch would not wait, so a shortfall is checked.
   */
  private int write(String name, List<Row<Task>> members) {
    var keys = new HashSet<String>();
    List<Row<Task>> rows = UniqueTasks.sort(
        members.stream().filter(row -> row.memberKey() == null || keys.add(row.memberKey()))
            .toList());
    int added = writeTasks.applyAsInt(rows);
    if (added < rows.size() && rows.stream().anyMatch(row -> row.key() != null)
        && selectMembers("count(*)", name, rows, (row, n) -> row.getLong(1)).stream()
            .reduce(0L, Long::sum) < rows.size()) {
      throw new BatchException.UniqueTaken(name);
    }
    return added;
  }

  /** Queries the stored members that have the member keys of rows. */
  private <T> List<T> selectMembers(
      String columns, String name, List<Row<Task>> rows, RowMapper<T> mapper) {
    var found = new ArrayList<T>();
    rows.stream().gather(Gatherers.windowFixed(MAX_LOOKUP)).forEachOrdered(chunk -> {
      var arguments = new ArrayList<>(List.of(name));
      chunk.forEach(row -> arguments.add(Objects.requireNonNullElse(row.memberKey(), "")));
      String sql = "SELECT " + columns + " FROM " + database.name(Table.TASKS)
          + " WHERE batch = ? AND member_key IN ("
          + String.join(", ", Collections.nCopies(chunk.size(), "?")) + ")";
      found.addAll(database.query(Table.BATCHES, sql, mapper, arguments.toArray()));
    });
    return found;
  }

  Optional<BatchStatus> find(String name) {
    // MySQL's index has a copy of the status.
    String sql = SELECT.formatted(
        thenId, table, mysql ? "batch_status" : "status", database.name(Table.TASKS));
    return database.query(Table.BATCHES, sql, (row, n) -> status(row), name, name)
        .stream().findFirst();
  }

  private static BatchStatus status(ResultSet row) throws SQLException {
    var state = BatchStatus.State.valueOf(row.getString("status"));
    int pending = row.getInt("pending") + row.getInt("waiting");
    int failed = row.getInt("failed");
    int canceled = row.getInt("canceled");
    if (state == BatchStatus.State.CANCELED) { // workers may not have discarded these members yet
      canceled += pending + failed;
      pending = 0;
      failed = 0;
    }
    return new BatchStatus(state, pending, row.getInt("running"), row.getInt("completed"), failed,
        canceled, uuid(row.getString("task_id")));
  }

  boolean cancel(String name) {
    // On MySQL, an UPDATE of an absent name would block the creation of other batches.
    if (mysql && findThen(name).isEmpty()) {
      return false;
    }
    String sql = "UPDATE " + table + " SET status = 'CANCELED' WHERE name = ? AND status = 'OPEN'";
    return database.update(Table.BATCHES, sql, name) > 0
        || findThen(name).stream().anyMatch(id -> id != null && TaskChange.stopById(database, id));
  }

  /** Returns no element for a missing batch, and null for one that no task follows. */
  private List<@Nullable UUID> findThen(String name) {
    return database.query(Table.BATCHES, "SELECT " + thenId + " FROM " + table + " WHERE name = ?",
        (row, n) -> uuid(row.getString(1)), name);
  }

  private static @Nullable UUID uuid(@Nullable String text) {
    return text == null ? null : UUID.fromString(text);
  }
}
