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

  /** Applies scripts that create a set, or that take one beyond its required version. */
  void migrate(List<Script> scripts) throws SQLException {
    withAutoCommit(() -> applyAll(scripts));
  }

  /**
   * Applies the scripts that take existing sets to their required versions. It applies none if one
   * could hold up inserts or a replica. The Go function migrate.UpAtStartup has the same policy.
   */
  void upgrade(List<Script> scripts) throws SQLException {
    if (scripts.isEmpty()) {
      return;
    }
    try {
      withAutoCommit(() -> {
        checkUnattended(scripts);
        applyAll(scripts);
      });
    } catch (DataAccessException | IllegalStateException e) {
      if (NestedExceptionUtils.getRootCause(e) instanceof SQLException cause && isDenied(cause)) {
        throw refusal("the login is not allowed to upgrade them (" + cause.getMessage() + ")");
      }
      throw e;
    }
  }

  private IllegalStateException refusal(String reason) {
    String command = "outrider migrate up --db DSN --release " + MigrationSet.REQUIRED_RELEASE;
    if (dialect == Dialect.MYSQL) {
      command += ", where DSN names the database " + schema;
    } else if (!schema.equals("public")) {
      command += " --schema='" + schema.replace("'", "'\\''") + "'";
    }
    return new IllegalStateException("Outrider requires the newest tables of "
        + MigrationSet.REQUIRED_RELEASE + ", but " + reason
        + ". As the owner of the tables, run: " + command);
  }

  /** Takes no migration lock, so that a start does not queue behind an operator's command. */
  private void checkUnattended(List<Script> scripts) {
    if (dialect == Dialect.MYSQL) {
      // MySQL cannot roll back an ALTER, and a change that is not recorded would be drift.
      String history = qualified("outbox_migrations");
      jdbc.execute("insert into " + history + " select * from " + history + " where false");
    }
    if (scripts.stream().noneMatch(Script::locksWholeTable)) {
      return;
    }
    String hasManyBytes = dialect == Dialect.POSTGRES
        ? "pg_tables where schemaname = ? and tablename = 'outbox_tasks'"
            + " and pg_relation_size(to_regclass(format('%I.outbox_tasks', schemaname))) > "
        : "information_schema.tables where table_schema = ? and table_name = 'outbox_tasks'"
            + " and data_length > ";
    if (exists(hasManyBytes + LARGE_BYTES) || !jdbc.queryForList(
        "select 1 from " + qualified("outbox_tasks") + " limit 1 offset " + LARGE_ROWS).isEmpty()) {
      throw refusal("outbox_tasks is large, and its migration can block inserts");
    }
    if (dialect == Dialect.POSTGRES
        && exists("pg_publication_tables where schemaname = ? and tablename = 'outbox_tasks'")) {
      throw refusal("a publication includes outbox_tasks, so its subscribers must migrate first");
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

  private void applyAll(List<Script> scripts) throws SQLException {
    if (dialect == Dialect.POSTGRES) {
      scripts.forEach(script -> retry(() -> applyToPostgres(script)));
    } else if (!scripts.isEmpty()) {
      applyToMysql(scripts);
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

  private void applyToMysql(List<Script> scripts) throws SQLException {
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
      scripts.forEach(script -> retry(() -> apply(script)));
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
      String fix = isDenied(e)
          ? "Use Flyway with the schema's owner as spring.flyway.user, or run as that owner:"
              + " outrider migrate up --set " + script.set()
          : "If the application has its own table of that name, set outrider.schema or"
              + " remove " + script.set() + " from outrider.migrations.sets";
      throw new IllegalStateException(
          "Outrider migration " + script.name() + " failed: " + e.getMessage() + ". " + fix, e);
    }
  }

  /** A script waits for a table only briefly, because inserts queue behind a waiting ALTER. */
  private void retry(Runnable script) {
    for (int attempt = 0; attempt < LOCK_ATTEMPTS; attempt++) {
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

  private static boolean isDenied(SQLException e) {
    return e.getErrorCode() == MYSQL_DENIED || POSTGRES_DENIED.equals(e.getSQLState());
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
