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
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** One multi-row INSERT of events or of tasks. The Go package generates the same statements. */
final class Insert {
  private static final int MAX_PARAMETERS = 65_535;
  private static final int FIXED_COLUMNS = 5;
  private static final int ID_LENGTH = 36;

  /** The columns that a statement names only if one of its rows needs them. */
  private enum Column {
    EVENT_KEY, CONTENT_TYPE, HEADERS, AVAILABLE_AT
  }

  private record Values(Row<?> row, @Nullable String headers) {}

  private final Dialect dialect;
  private final PayloadColumn payloadColumn;
  private final List<Values> rows = new ArrayList<>();
  private final StringBuilder sql = new StringBuilder(192);
  private final List<@Nullable Object> arguments = new ArrayList<>();
  private Set<Column> columns = EnumSet.noneOf(Column.class);
  private long bytes;
  private boolean unique;

  private Insert(Dialect dialect, PayloadColumn payloadColumn) {
    this.dialect = dialect;
    this.payloadColumn = payloadColumn;
  }

  /** Splits rows into as few statements as the limits on parameters and size allow. */
  static List<Insert> of(
      Dialect dialect, PayloadColumn payloadColumn, String table, List<? extends Row<?>> rows) {
    var statements = new ArrayList<Insert>(1);
    for (Row<?> row : rows) {
      var values = new Values(row, row.headers().isEmpty() ? null : Json.object(row.headers()));
      while (statements.isEmpty() || !statements.get(statements.size() - 1).add(values)) {
        statements.add(new Insert(dialect, payloadColumn));
      }
    }
    statements.forEach(statement -> statement.write(table));
    return statements;
  }

  String sql() {
    return sql.toString();
  }

  @Nullable Object[] arguments() {
    return arguments.toArray();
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
    unique |= row.message() instanceof Task && row.key() != null;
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
    return needed;
  }

  private static long size(Values values) {
    Row<?> row = values.row();
    long size = ID_LENGTH + (row.payload() == null ? 0 : row.payload().length)
        + size(row.message().getType()) + size(row.key()) + size(row.message().getContentType())
        + size(values.headers());
    return row.message() instanceof Event event
        ? size + size(event.getAggregateType()) + size(event.getAggregateId())
        : size;
  }

  private static long size(@Nullable String text) {
    return text == null ? 0 : Text.utf8Length(text);
  }

  private void write(String table) {
    sql.append("INSERT INTO ").append(table).append(
        rows.get(0).row().message() instanceof Event
            ? " (event_id, aggregate_type, aggregate_id, event_type, payload"
            : " (task_id, task_type, payload, unique_key, unique_kept");
    for (Column column : columns) {
      sql.append(", ").append(column.name().toLowerCase(Locale.ROOT));
    }
    String separator = ") VALUES (";
    for (Values values : rows) {
      parameter(separator, dialect.uuid(values.row().id()), "::uuid");
      writeFixed(values.row());
      writeOptional(values);
      separator = "), (";
    }
    sql.append(')');
    if (unique) {
      sql.append(dialect == Dialect.MYSQL
          ? " ON DUPLICATE KEY UPDATE asked = asked + 1"
          : " ON CONFLICT DO NOTHING");
    }
  }

  private void writeFixed(Row<?> row) {
    if (row.message() instanceof Event event) {
      parameter(", ", event.getAggregateType(), "");
      parameter(", ", event.getAggregateId(), "");
    }
    parameter(", ", row.message().getType(), "");
    byte[] payload = row.payload();
    if (payloadColumn == PayloadColumn.BYTEA) {
      parameter(", ", payload, "::bytea");
    } else {
      String json = payload == null ? null : new String(payload, StandardCharsets.UTF_8);
      parameter(", ", json, "::json");
    }
    if (row.message() instanceof Task task) {
      parameter(", ", row.key(), "::text");
      parameter(", ", task.isOnce(), "::boolean");
    }
  }

  private void writeOptional(Values values) {
    for (Column column : columns) {
      switch (column) {
        case EVENT_KEY -> parameter(", ", values.row().key(), "");
        case CONTENT_TYPE -> parameter(", ", values.row().contentType(), "");
        case HEADERS -> parameter(", ", values.headers(), "::json");
        default -> writeAvailableAt(values.row());
      }
    }
  }

  /** Adds a delay to the database's clock, because hosts need not agree on the time. */
  private void writeAvailableAt(Row<?> row) {
    Instant time = row.availableAt();
    boolean postgres = dialect == Dialect.POSTGRES;
    if (row.delayMicros() > 0) {
      String now = postgres
          ? ", clock_timestamp() + "
          : ", timestampdiff(microsecond, '1970-01-01 00:00:00', utc_timestamp(6)) + ";
      parameter(now, row.delayMicros(), "::bigint * interval '1 microsecond'");
    } else if (time == null || postgres) {
      parameter(", ", time == null ? null : time.atOffset(ZoneOffset.UTC), "::timestamptz");
    } else {
      parameter(", ", time.getEpochSecond() * 1_000_000 + time.getNano() / 1000, "");
    }
  }

  private void parameter(String prefix, @Nullable Object value, String postgresSuffix) {
    arguments.add(value);
    sql.append(prefix).append('?').append(dialect == Dialect.POSTGRES ? postgresSuffix : "");
  }
}
