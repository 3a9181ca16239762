package dev.outrider.test;

import dev.outrider.PayloadCodec;
import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.Dialect;
import dev.outrider.jdbc.Table;
import dev.outrider.json.PayloadCodecs;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.temporal.ChronoUnit;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.springframework.jdbc.UncategorizedSQLException;
import org.springframework.jdbc.core.RowMapper;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Reads events and tasks from the tables. In a transaction, it returns the rows that this
 * transaction inserted. Otherwise it returns the committed rows since the last {@link #clear}.
 * Canceled tasks are omitted.
 */
public final class DatabaseMessages implements RecordedMessages {
  private final Database database;
  private final PayloadCodec codec;
  private final PayloadCodec headerCodec = PayloadCodecs.standalone();
  private final Map<Table, Long> cleared = new ConcurrentHashMap<>();

  /** Creates a reader. {@link AutoConfigureOutbox} provides one as a bean. */
  public DatabaseMessages(Database database, PayloadCodec codec) {
    this.database = database;
    this.codec = codec;
  }

  @Override
  public List<RecordedEvent> events() {
    return read(Table.EVENTS, (row, index) -> new RecordedEvent(
        fields(row, "event"), row.getString("aggregate_type"), row.getString("aggregate_id"),
        row.getString("event_key")));
  }

  @Override
  public List<RecordedTask> tasks() {
    return read(Table.TASKS, (row, index) -> new RecordedTask(
        fields(row, "task"), row.getString("unique_key"), row.getBoolean("unique_kept"),
        row.getString("group_key"), row.getInt("priority"),
        row.getString("batch"), row.getString("member_key")));
  }

  /** Deletes nothing. A table may be missing, because an application may not use it. */
  @Override
  public void clear() {
    for (Table table : List.of(Table.EVENTS, Table.TASKS)) {
      if (database.exists(table)) {
        String sql = "select max(id) from " + database.name(table);
        cleared.put(table, database.query(table, sql, (row, index) -> row.getLong(1)).get(0));
      }
    }
  }

  private <T> List<T> read(Table table, RowMapper<T> mapper) {
    String wanted = table == Table.TASKS ? " and status <> 'DISCARDED'" : "";
    String from = " from " + database.name(table) + " where id > ?" + wanted + " order by id";
    long after = cleared.getOrDefault(table, 0L);
    List<Map.Entry<Long, T>> rows = database.query(table, "select *" + from,
        (row, index) -> Map.entry(row.getLong("id"), mapper.mapRow(row, index)), after);
    Set<Long> committed = new HashSet<>();
    if (TransactionSynchronizationManager.isActualTransactionActive()) {
      // A second connection sees all these rows except those of the current transaction.
      try (Connection other = database.dataSource().getConnection();
          PreparedStatement query = other.prepareStatement("select id" + from)) {
        query.setLong(1, after);
        for (ResultSet ids = query.executeQuery(); ids.next(); ) {
          committed.add(ids.getLong(1));
        }
      } catch (SQLException e) {
        throw new UncategorizedSQLException("read committed rows", from, e);
      }
    }
    return rows.stream()
        .filter(row -> !committed.contains(row.getKey()))
        .map(Map.Entry::getValue)
        .toList();
  }

  private RecordedMessage.Fields fields(ResultSet row, String kind) throws SQLException {
    return new RecordedMessage.Fields(
        id(row, kind + "_id"), row.getString(kind + "_type"), row.getBytes("payload"),
        row.getString("content_type"), headers(row.getString("headers")), availableAt(row), codec);
  }

  private @Nullable UUID id(ResultSet row, String column) throws SQLException {
    if (database.dialect() == Dialect.POSTGRES) {
      return row.getObject(column, UUID.class);
    }
    byte[] bytes = row.getBytes(column);
    return bytes == null
        ? null
        : new UUID(ByteBuffer.wrap(bytes).getLong(0), ByteBuffer.wrap(bytes).getLong(8));
  }

  private Map<String, String> headers(@Nullable String json) {
    var headers = new TreeMap<String, String>();
    if (json != null
        && headerCodec.deserialize(json.getBytes(StandardCharsets.UTF_8), Map.class)
            instanceof Map<?, ?> members) {
      members.forEach((name, value) -> headers.put(name.toString(), String.valueOf(value)));
    }
    return headers;
  }

  private @Nullable Instant availableAt(ResultSet row) throws SQLException {
    if (row.getObject("available_at") == null) {
      return null;
    }
    return database.dialect() == Dialect.POSTGRES
        ? row.getObject("available_at", OffsetDateTime.class).toInstant()
        : Instant.EPOCH.plus(row.getLong("available_at"), ChronoUnit.MICROS);
  }
}
