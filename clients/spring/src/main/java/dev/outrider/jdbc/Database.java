package dev.outrider.jdbc;

import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;
import org.springframework.dao.DataAccessException;
import org.springframework.dao.InvalidDataAccessResourceUsageException;
import org.springframework.jdbc.core.ConnectionCallback;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.core.RowMapper;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.jdbc.support.SQLExceptionSubclassTranslator;

/**
 * The database that holds the Outrider tables. Statements run on the connection of the current
 * transaction. Declare a bean of this type to select one of several data sources.
 */
public final class Database {
  private static final String USUAL_GRANTS = "outrider migrate grants";

  private final DataSource dataSource;
  private final @Nullable String schema;
  private final JdbcTemplate jdbc;
  private final Map<Table, String> names = new ConcurrentHashMap<>();
  private volatile @Nullable Dialect dialect;
  private volatile @Nullable Routes routes;
  private volatile @Nullable Consumer<Table> commitListener;
  private volatile @Nullable String adoptedTable;

  /**
   * Creates an instance without connecting.
   *
   * @param schema the PostgreSQL schema or MySQL database; null or empty for the connection's own
   */
  public Database(DataSource dataSource, @Nullable String schema) {
    // Transaction managers bind the connection to the proxy's target.
    this.dataSource =
        dataSource instanceof TransactionAwareDataSourceProxy proxy
            ? Objects.requireNonNull(proxy.getTargetDataSource())
            : dataSource;
    this.schema = schema == null || schema.isEmpty() ? null : schema;
    this.jdbc = new JdbcTemplate(this.dataSource);
    this.jdbc.setExceptionTranslator(new SQLExceptionSubclassTranslator());
  }

  /** Returns the data source that has the tables. */
  public DataSource dataSource() {
    return dataSource;
  }

  /** Returns the schema of the tables, or null for the default of the connection. */
  public @Nullable String schema() {
    return schema;
  }

  /** Returns the dialect, which the first call detects. */
  public Dialect dialect() {
    Dialect known = dialect;
    if (known == null) {
      known = Objects.requireNonNull(jdbc.execute((ConnectionCallback<Dialect>) Dialect::of));
      dialect = known;
    }
    return known;
  }

  /** Returns the quoted name of a table, qualified with the schema if one is set. */
  public String name(Table table) {
    String name = names.get(table);
    if (name == null) {
      name = table.name(dialect(), schema);
      names.put(table, name);
    }
    return name;
  }

  /** Reports whether a table exists, without an error that would abort the transaction. */
  public boolean exists(Table table) {
    if (dialect() == Dialect.POSTGRES) {
      return jdbc.queryForObject("select to_regclass(?)::text", String.class, name(table)) != null;
    }
    String sql = "select 1 from information_schema.tables"
        + " where table_schema = coalesce(?, database()) and table_name = ?";
    return !jdbc.queryForList(sql, schema, table.sqlName).isEmpty();
  }

  /**
   * Requires an open read-write transaction on this data source.
   *
   * @param operation the caller's name for the error message, such as "Outbox.publish"
   * @throws org.springframework.transaction.IllegalTransactionStateException if there is none
   */
  public void requireTransaction(String operation) {
    TransactionGuard.require(dataSource, operation);
  }

  /** Sets the only listener for the events and tasks that a routing data source writes. */
  public void watchRoutes(Consumer<Routes.Write> listener) {
    routes = Routes.exist(dataSource) ? new Routes(dataSource, listener) : null;
  }

  /**
   * Sets the only listener for commits of events and tasks. It is called on the committing thread,
   * once for each table that the transaction has changed, and must not block or throw.
   */
  public void watchCommits(Consumer<Table> listener) {
    commitListener = listener;
  }

  /** Names the table that the relay reads instead of outbox_events, for error messages. */
  public void setAdoptedTable(@Nullable String name) {
    adoptedTable = name;
  }

  /** Runs a statement without parameters, and does not prepare it. */
  public void execute(String sql) {
    jdbc.execute(sql);
  }

  /** Runs a statement that writes to a table, and returns the driver's row count. */
  public int update(Table table, String sql, @Nullable Object... arguments) {
    try {
      int count = jdbc.update(
          sql,
          statement -> {
            for (int i = 0; i < arguments.length; i++) {
              bind(statement, i + 1, arguments[i]);
            }
          });
      if (count > 0 && table != Table.INBOX) {
        reportWrite(table == Table.BATCHES ? Table.TASKS : table);
      }
      return count;
    } catch (DataAccessException e) {
      throw explain(table, grants(table), e);
    }
  }

  private void reportWrite(Table table) {
    Routes watched = routes;
    if (watched != null) {
      watched.written(table);
    }
    Consumer<Table> listener = commitListener;
    if (listener != null) {
      new CommitCallback(listener, table).register();
    }
  }

  /** Bypasses the driver's type dispatch for the most frequent types. */
  private static void bind(PreparedStatement statement, int index, @Nullable Object value)
      throws SQLException {
    if (value instanceof String text) {
      statement.setString(index, text);
    } else if (value instanceof byte[] bytes) {
      statement.setBytes(index, bytes);
    } else {
      statement.setObject(index, value);
    }
  }

  /** Runs a query on a table. */
  public <T> List<T> query(Table table, String sql, RowMapper<T> mapper, Object... arguments) {
    return queryWithGrant(table, grants(table), sql, mapper, arguments);
  }

  private static String grants(Table table) {
    return table == Table.BATCHES ? USUAL_GRANTS + " --with batches" : USUAL_GRANTS;
  }

  /** Like {@link #query}, with the remedy for a missing privilege. */
  <T> List<T> queryWithGrant(
      Table table, String grant, String sql, RowMapper<T> mapper, Object... arguments) {
    try {
      return jdbc.query(sql, mapper, arguments);
    } catch (DataAccessException e) {
      throw explain(table, grant, e);
    }
  }

  /** Adds the remedy to errors that the set-up causes. Other errors keep their Spring type. */
  private DataAccessException explain(Table table, String grant, DataAccessException error) {
    if (!(error.getCause() instanceof SQLException cause)) {
      return error;
    }
    boolean mysql = dialect() == Dialect.MYSQL;
    String flags = migrateFlags(table);
    String code = mysql ? "" + cause.getErrorCode() : "" + cause.getSQLState();
    String remedy = switch (code) {
      case "42P01", "3F000", "1146", "1049" -> remedyForMissing(table);
      case "42703", "1054" ->
          "the table is outdated or is not an Outrider table: outrider migrate status" + flags;
      case "42804" -> "set outrider.payload-column to the type of the payload column";
      case "42501", "1044", "1142", "1143" ->
          "the database user lacks a privilege: " + grant + "; see docs/guides/privileges.md";
      default -> null;
    };
    if (remedy == null) {
      return error;
    }
    return new InvalidDataAccessResourceUsageException(
        "Outrider cannot use " + name(table) + ": " + remedy + " (" + cause.getMessage() + ")",
        cause);
  }

  /** Returns the advice for a table that does not exist. */
  public String remedyForMissing(Table table) {
    if (table == Table.EVENTS && adoptedTable != null) {
      return "this application's relay reads " + adoptedTable + ", and Outbox.publish does not"
          + " write that table; insert the row into " + adoptedTable + " with your own code";
    }
    return "create the table: outrider migrate up" + migrateFlags(table)
        + "; or set outrider.migrations.enabled=true, and check that outrider.migrations.sets"
        + " has this table's set; or check outrider.schema";
  }

  private String migrateFlags(Table table) {
    return table.migrateFlags
        + (schema == null || dialect() == Dialect.MYSQL ? "" : " --schema " + shellQuote(schema));
  }

  /** Quotes a word for a POSIX shell, if it needs that. */
  private static String shellQuote(String word) {
    return word.matches("[\\w@%+=:,./-]+") ? word : "'" + word.replace("'", "'\\''") + "'";
  }
}
