package dev.outrider.jdbc;

import dev.outrider.Event;
import dev.outrider.Task;
import dev.outrider.internal.Json;
import dev.outrider.internal.Row;
import dev.outrider.internal.Text;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/** One multi-row INSERT of events or of tasks. The Go package generates the same statements. */
final class Insert {
  static final String DO_NOTHING = " ON CONFLICT DO NOTHING";
  static final String COUNT_DUPLICATE = " ON DUPLICATE KEY UPDATE asked = asked + 1";
  static final String MYSQL_NOW =
      "timestampdiff(microsecond, '1970-01-01 00:00:00', utc_timestamp(6))";
  private static final int MAX_PARAMETERS = 65_535;
  private static final int FIXED_COLUMNS = 5;
  private static final int ID_LENGTH = 36;
  private static final int MAX_CACHED_ROWS = 1000;
  private static final int MAX_CACHED_STATEMENTS = 256;
  private static final Map<Shape, String> CACHE = new ConcurrentHashMap<>();

  /** The columns that a statement names only if one of its rows needs them. */
  private enum Column {
    EVENT_KEY, CONTENT_TYPE, HEADERS, AVAILABLE_AT, GROUP_KEY, PRIORITY, BATCH, MEMBER_KEY
  }

  /** A column of a task, with the expression and the argument that write it. */
  record Assignment(String column, String expression, @Nullable Object argument) {}

  private record Values(Row<?> row, @Nullable String headers) {}

  /** Everything that determines the text of a statement without available_at. */
  private record Shape(
      Dialect dialect, PayloadColumn payloadColumn, String table, boolean events,
      Set<Column> columns, boolean unique, int rows) {}

  private final Dialect dialect;
  private final PayloadColumn payloadColumn;
  private final String table;
  private final List<Values> rows = new ArrayList<>();
  private Set<Column> columns = EnumSet.noneOf(Column.class);
  private long bytes;
  private boolean unique;

  private Insert(Dialect dialect, PayloadColumn payloadColumn, String table) {
    this.dialect = dialect;
    this.payloadColumn = payloadColumn;
    this.table = table;
  }

  /** Splits rows into as few statements as the limits on parameters and size allow. */
  static List<Insert> of(
      Dialect dialect, PayloadColumn payloadColumn, String table, List<? extends Row<?>> rows) {
    var statements = new ArrayList<Insert>(1);
    for (Row<?> row : rows) {
      var values = new Values(row, row.headers().isEmpty() ? null : Json.object(row.headers()));
      while (statements.isEmpty() || !statements.get(statements.size() - 1).add(values)) {
        statements.add(new Insert(dialect, payloadColumn, table));
      }
    }
    return statements;
  }

  @Nullable Object[] arguments() {
    var arguments = new Object[rows.size() * (FIXED_COLUMNS + columns.size())];
    int i = 0;
    for (Values values : rows) {
      Row<?> row = values.row();
      arguments[i++] = dialect.uuid(row.id());
      if (row.message() instanceof Event event) {
        arguments[i++] = event.getAggregateType();
        arguments[i++] = event.getAggregateId();
      }
      arguments[i++] = row.message().getType();
      arguments[i++] = payload(row);
      if (row.message() instanceof Task task) {
        arguments[i++] = row.key();
        arguments[i++] = task.isOnce();
      }
      for (Column column : columns) {
        arguments[i++] = argument(column, values);
      }
    }
    return arguments;
  }

  /** Returns the content of the first task, for an UPDATE that writes it over another. */
  List<Assignment> content() {
    Values values = rows.get(0);
    Row<?> row = values.row();
    var content = new ArrayList<Assignment>();
    content.add(new Assignment("task_id", cast("uuid"), dialect.uuid(row.id())));
    content.add(new Assignment("payload", payloadExpression(), payload(row)));
    for (Column column : EnumSet.range(Column.CONTENT_TYPE, Column.PRIORITY)) {
      content.add(new Assignment(
          column.name().toLowerCase(Locale.ROOT), expression(column, row),
          argument(column, values)));
    }
    return content;
  }

  /**
   * Returns how many rows were new. On MySQL a duplicate changes the column {@code asked}, so it
   * counts twice whether the driver reports found or changed rows.
   */
  int added(int rowCount) {
    return unique && dialect == Dialect.MYSQL ? 2 * rows.size() - rowCount : rowCount;
  }

  /** Adds a row if it fits. The first row always fits. */
  private boolean add(Values values) {
    Row<?> row = values.row();
    Set<Column> needed = needs(row);
    needed.addAll(columns);
    long total = bytes + size(values);
    // MySQL's limit is lower because of max_allowed_packet; drivers may double binary data.
    long maxBytes = dialect == Dialect.MYSQL ? 4 << 20 : 8 << 20;
    int parameters = (rows.size() + 1) * (FIXED_COLUMNS + needed.size());
    if (!rows.isEmpty() && (parameters > MAX_PARAMETERS || total > maxBytes)) {
      return false;
    }
    columns = needed;
    bytes = total;
    unique |= row.message() instanceof Task && row.key() != null || row.memberKey() != null;
    return rows.add(values);
  }

  private static Set<Column> needs(Row<?> row) {
    Set<Column> needed = EnumSet.noneOf(Column.class);
    if (row.message() instanceof Event && row.key() != null) {
      needed.add(Column.EVENT_KEY);
    }
    if (!row.contentType().equals(Row.DEFAULT_CONTENT_TYPE)) {
      needed.add(Column.CONTENT_TYPE);
    }
    if (!row.headers().isEmpty()) {
      needed.add(Column.HEADERS);
    }
    if (row.delayMicros() > 0 || row.availableAt() != null) {
      needed.add(Column.AVAILABLE_AT);
    }
    if (!group(row).isEmpty()) {
      needed.add(Column.GROUP_KEY);
    }
    if (priority(row) != 0) {
      needed.add(Column.PRIORITY);
    }
    if (row.batch() != null) {
      needed.addAll(EnumSet.of(Column.BATCH, Column.MEMBER_KEY));
    }
    return needed;
  }

  private static String group(Row<?> row) {
    return row.message() instanceof Task task && task.getGroup() != null ? task.getGroup() : "";
  }

  private static long priority(Row<?> row) {
    return row.message() instanceof Task task ? task.getPriority() : 0;
  }

  private static long size(Values values) {
    Row<?> row = values.row();
    long size = ID_LENGTH + (row.payload() == null ? 0 : row.payload().length)
        + size(row.message().getType()) + size(row.key()) + size(row.message().getContentType())
        + size(values.headers()) + size(group(row)) + size(row.batch()) + size(row.memberKey());
    return row.message() instanceof Event event
        ? size + size(event.getAggregateType()) + size(event.getAggregateId())
        : size;
  }

  private static long size(@Nullable String text) {
    return text == null ? 0 : Text.utf8Length(text);
  }

  /** Reuses the text of an earlier statement, which the driver then finds by identity. */
  String sql() {
    // The expression for available_at can differ from row to row.
    if (columns.contains(Column.AVAILABLE_AT) || rows.size() > MAX_CACHED_ROWS) {
      return buildSql();
    }
    var shape = new Shape(dialect, payloadColumn, table, isEvents(), columns, unique, rows.size());
    String sql = CACHE.get(shape);
    if (sql == null) {
      if (CACHE.size() >= MAX_CACHED_STATEMENTS) {
        CACHE.clear();
      }
      sql = buildSql();
      CACHE.put(shape, sql);
    }
    return sql;
  }

  private boolean isEvents() {
    return rows.get(0).row().message() instanceof Event;
  }

  private String buildSql() {
    var sql = new StringBuilder("INSERT INTO ").append(table).append(
        isEvents()
            ? " (event_id, aggregate_type, aggregate_id, event_type, payload"
            : " (task_id, task_type, payload, unique_key, unique_kept");
    for (Column column : columns) {
      sql.append(", ").append(column.name().toLowerCase(Locale.ROOT));
    }
    String payload = payloadExpression();
    String fixed = cast("uuid") + (isEvents()
        ? ", ?, ?, ?, " + payload
        : ", ?, " + payload + ", " + cast("text") + ", " + cast("boolean"));
    String separator = ") VALUES (";
    for (Values values : rows) {
      sql.append(separator).append(fixed);
      for (Column column : columns) {
        sql.append(", ").append(expression(column, values.row()));
      }
      separator = "), (";
    }
    sql.append(')');
    if (unique) {
      sql.append(dialect == Dialect.MYSQL ? COUNT_DUPLICATE : DO_NOTHING);
    }
    return sql.toString();
  }

  private String payloadExpression() {
    return cast(payloadColumn == PayloadColumn.BYTEA ? "bytea" : "json");
  }

  private String expression(Column column, Row<?> row) {
    return switch (column) {
      case EVENT_KEY, CONTENT_TYPE, GROUP_KEY, BATCH, MEMBER_KEY -> "?";
      case PRIORITY -> cast("smallint");
      case HEADERS -> cast("json");
      case AVAILABLE_AT -> row.delayMicros() > 0 ? delayExpression() : cast("timestamptz");
    };
  }

  /** Adds a delay to the database's clock, because hosts need not agree on the time. */
  private String delayExpression() {
    return dialect == Dialect.POSTGRES
        ? "clock_timestamp() + ?::bigint * interval '1 microsecond'"
        : MYSQL_NOW + " + ?";
  }

  private String cast(String postgresType) {
    return dialect == Dialect.POSTGRES ? "?::" + postgresType : "?";
  }

  private @Nullable Object payload(Row<?> row) {
    byte[] payload = row.payload();
    return payload == null || payloadColumn == PayloadColumn.BYTEA
        ? payload
        : new String(payload, StandardCharsets.UTF_8);
  }

  private @Nullable Object argument(Column column, Values values) {
    return switch (column) {
      case EVENT_KEY -> values.row().key();
      case CONTENT_TYPE -> values.row().contentType();
      case HEADERS -> values.headers();
      case AVAILABLE_AT -> availableAt(values.row());
      case GROUP_KEY -> group(values.row());
      case PRIORITY -> priority(values.row());
      case BATCH -> values.row().batch();
      case MEMBER_KEY -> values.row().memberKey();
    };
  }

  private @Nullable Object availableAt(Row<?> row) {
    Instant time = row.availableAt();
    if (time == null) {
      return row.delayMicros() > 0 ? row.delayMicros() : null;
    }
    if (dialect == Dialect.POSTGRES) {
      return time.atOffset(ZoneOffset.UTC);
    }
    return time.getEpochSecond() * 1_000_000 + time.getNano() / 1000;
  }
}
