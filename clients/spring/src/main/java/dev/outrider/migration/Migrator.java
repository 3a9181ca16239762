package dev.outrider.migration;

import dev.outrider.jdbc.Dialect;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.util.DigestUtils;

/**
 * Applies the missing scripts to one schema. It shares its history table and its lock with {@code
 * outrider migrate up}, so the two can run in any order or concurrently.
 */
final class Migrator {
  private static final Log LOG = LogFactory.getLog(Migrator.class);
  private static final long POSTGRES_LOCK = 0x6f75747269646572L;
  private static final int MYSQL_LOCK_TIMEOUT = 1205;
  private static final String POSTGRES_LOCK_TIMEOUT = "55P03";
  private static final int MYSQL_DENIED = 1142;
  private static final String POSTGRES_DENIED = "42501";
  private static final int LOCK_ATTEMPTS = 30;
  private static final int OPTIONAL_LOCK_ATTEMPTS = 3;
  private static final int LARGE_ROWS = 50_000;
  private static final int LARGE_BYTES = 64 << 20;

  private final Connection connection;
  private final Dialect dialect;
  private final String schema;
  private final JdbcTemplate jdbc;
  private final TransactionTemplate transaction;

  Migrator(Connection connection, String schema) throws SQLException {
    this.connection = connection;
    this.dialect = Dialect.of(connection);
    this.schema = schema;
    var dataSource = new SingleConnectionDataSource(connection, true);
    jdbc = new JdbcTemplate(dataSource);
    transaction = new TransactionTemplate(new JdbcTransactionManager(dataSource));
  }

  /**
   * Returns the IDs of the applied scripts. It takes no lock, so that a current schema needs no
   * privilege to create objects.
   */
  Set<String> recorded() throws SQLException {
    var ids = new HashSet<String>();
    withAutoCommit(() -> {
      if (exists("information_schema.tables where table_name = 'outbox_migrations'"
          + " and table_schema = ?")) {
        ids.addAll(jdbc.queryForList("select concat(set_name, ' ', version) from "
            + qualified("outbox_migrations"), String.class));
      }
    });
    return ids;
  }

  /** Applies scripts without which the application must not start. */
  void migrate(List<Script> scripts) throws SQLException {
    withAutoCommit(() -> applyAll(scripts, LOCK_ATTEMPTS));
  }

  /**
   * Applies scripts of one set that the application can run without. It stops with a warning at a
   * script that fails, or that could hold up inserts or a replica. The Go function
   * migrate.UpAtStartup has the same policy.
   */
  void migrateOrPostpone(List<Script> scripts) throws SQLException {
    for (Script script : scripts) {
      try {
        withAutoCommit(() -> {
          checkUnattended(script);
          applyAll(List.of(script), OPTIONAL_LOCK_ATTEMPTS);
        });
      } catch (DataAccessException | IllegalStateException e) {
        LOG.warn("Starting without version " + script.version() + " of the Outrider set "
            + script.set() + ", which the next release will require: "
            + NestedExceptionUtils.getMostSpecificCause(e).getMessage()
            + ". As the owner of the tables, run: " + command(scripts.get(scripts.size() - 1)));
        return;
      }
    }
  }

  private String command(Script last) {
    String command = "outrider migrate up --set " + last.set() + " --to " + last.version();
    return dialect == Dialect.POSTGRES
        ? command + " --schema='" + schema.replace("'", "'\\''") + "' --db DSN"
        : command + " --db DSN, where DSN names the database " + schema;
  }

  /** Takes no lock, so that a start does not wait for an operator who migrates a large table. */
  private void checkUnattended(Script script) {
    if (dialect == Dialect.MYSQL) {
      // MySQL cannot roll back an ALTER, and a change that is not recorded would be drift.
      String history = qualified("outbox_migrations");
      jdbc.execute("insert into " + history + " select * from " + history + " where false");
    }
    if (!script.name().endsWith("_steering.sql")) { // the others take a constant time
      return;
    }
    String hasManyBytes = dialect == Dialect.POSTGRES
        ? "pg_tables where schemaname = ? and tablename = 'outbox_tasks'"
            + " and pg_relation_size(to_regclass(format('%I.outbox_tasks', schemaname))) > "
        : "information_schema.tables where table_schema = ? and table_name = 'outbox_tasks'"
            + " and data_length > ";
    if (exists(hasManyBytes + LARGE_BYTES) || !jdbc.queryForList(
        "select 1 from " + qualified("outbox_tasks") + " limit 1 offset " + LARGE_ROWS).isEmpty()) {
      throw new IllegalStateException("outbox_tasks is large, and the migration can block inserts"
          + " while it reads the whole table");
    }
    if (dialect == Dialect.POSTGRES
        && exists("pg_publication_tables where schemaname = ? and tablename = 'outbox_tasks'")) {
      throw new IllegalStateException(
          "a publication includes outbox_tasks, so its subscribers must be migrated first");
    }
  }

  private interface Statements {
    void run() throws SQLException;
  }

  private void withAutoCommit(Statements statements) throws SQLException {
    boolean autoCommit = connection.getAutoCommit();
    connection.setAutoCommit(true);
    try {
      statements.run();
    } finally {
      connection.setAutoCommit(autoCommit);
    }
  }

  private void applyAll(List<Script> scripts, int attempts) throws SQLException {
    if (dialect == Dialect.POSTGRES) {
      scripts.forEach(script -> retry(attempts, () -> applyToPostgres(script)));
    } else if (!scripts.isEmpty()) {
      applyToMysql(scripts, attempts);
    }
  }

  private void applyToPostgres(Script script) {
    // The script must see what another instance committed while this one waited for the lock.
    transaction.setIsolationLevel(TransactionDefinition.ISOLATION_READ_COMMITTED);
    transaction.executeWithoutResult(status -> {
      jdbc.execute("set local statement_timeout = 0");
      jdbc.execute("select pg_advisory_xact_lock(" + POSTGRES_LOCK + ")");
      // IF NOT EXISTS would require the CREATE privilege even if the schema exists.
      if (!exists("pg_namespace where nspname = ?")) {
        jdbc.execute("create schema " + dialect.quote(schema));
      }
      jdbc.execute("set local search_path = " + dialect.quote(schema));
      apply(script);
    });
  }

  private void applyToMysql(List<Script> scripts, int attempts) throws SQLException {
    String lock = "outrider " + DigestUtils.md5DigestAsHex(schema.getBytes(StandardCharsets.UTF_8));
    takeMysqlLock(lock);
    String original = connection.getCatalog();
    Long lockTimeout = jdbc.queryForObject("select @@lock_wait_timeout", Long.class);
    try {
      if (!exists("information_schema.schemata where schema_name = ?")) {
        jdbc.execute("create database if not exists " + dialect.quote(schema));
      }
      connection.setCatalog(schema);
      jdbc.execute("set session lock_wait_timeout = 1");
      scripts.forEach(script -> retry(attempts, () -> apply(script)));
    } finally {
      jdbc.execute("set session lock_wait_timeout = " + lockTimeout);
      if (original != null && !original.isEmpty()) {
        connection.setCatalog(original);
      }
      jdbc.update("do release_lock(?)", lock);
    }
  }

  private void takeMysqlLock(String name) {
    Boolean locked;
    try {
      locked = jdbc.queryForObject("select get_lock(?, 86400)", Boolean.class, name);
    } catch (DataAccessException e) {
      String cause = String.valueOf(e.getMostSpecificCause().getMessage());
      if (cause.contains("pxc_strict_mode")) {
        throw new IllegalStateException("Outrider cannot lock its migrations: " + cause
            + ". Set pxc_strict_mode = MASTER on every node, and write and migrate on one node", e);
      }
      throw e;
    }
    if (!Boolean.TRUE.equals(locked)) {
      throw new IllegalStateException("timed out waiting for another Outrider migration");
    }
  }

  private void apply(Script script) {
    LOG.info("Applying version " + script.version() + " of the Outrider set " + script.set());
    try (Statement statement = connection.createStatement()) {
      statement.setEscapeProcessing(false);
      for (String sql : script.statements(dialect)) {
        statement.execute(sql);
      }
    } catch (SQLException e) {
      String fix = e.getErrorCode() == MYSQL_DENIED || POSTGRES_DENIED.equals(e.getSQLState())
          ? "Use Flyway with the schema's owner as spring.flyway.user, or run as that owner:"
              + " outrider migrate up --set " + script.set()
          : "If the application has its own table of that name, set outrider.schema or"
              + " remove " + script.set() + " from outrider.migrations.sets";
      throw new IllegalStateException(
          "Outrider migration " + script.name() + " failed: " + e.getMessage() + ". " + fix, e);
    }
  }

  /** A script waits for a table only briefly, because inserts queue behind a waiting ALTER. */
  private void retry(int attempts, Runnable script) {
    for (int attempt = 0; attempt < attempts; attempt++) {
      try {
        script.run();
        return;
      } catch (IllegalStateException e) {
        if (!(e.getCause() instanceof SQLException cause && isLockTimeout(cause))) {
          throw e;
        }
        jdbc.execute(dialect == Dialect.MYSQL ? "do sleep(1)" : "select pg_sleep(1)");
      }
    }
    throw new IllegalStateException("a long transaction or a backup is using a table that an"
        + " Outrider migration must alter; start again when it has ended");
  }

  private static boolean isLockTimeout(SQLException e) {
    return e.getErrorCode() == MYSQL_LOCK_TIMEOUT || POSTGRES_LOCK_TIMEOUT.equals(e.getSQLState());
  }

  private String qualified(String table) {
    return dialect.quote(schema) + "." + table;
  }

  private boolean exists(String from) {
    return !jdbc.queryForList("select 1 from " + from, schema).isEmpty();
  }
}
