package dev.outrider.migration;

import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.Dialect;
import dev.outrider.jdbc.PayloadColumn;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Collection;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.springframework.jdbc.UncategorizedSQLException;
import org.springframework.jdbc.core.ConnectionCallback;
import org.springframework.jdbc.core.JdbcTemplate;

/** Creates and upgrades the Outrider tables where the outbox looks for them. */
public final class Migrations {
  private record Location(@Nullable String catalog, @Nullable String schema) {
    static Location of(Connection connection) throws SQLException {
      String catalog = connection.getCatalog();
      return new Location(
          catalog, Dialect.of(connection) == Dialect.MYSQL ? catalog : connection.getSchema());
    }
  }

  private final Database database;
  private final Set<MigrationSet> sets;
  private final PayloadColumn payload;
  private final Location application;
  private volatile boolean applied;

  /** Connects to find the application's default schema, which may differ from Flyway's. */
  public Migrations(Database database, Collection<MigrationSet> sets, PayloadColumn payload) {
    this.database = database;
    this.sets = Set.copyOf(sets);
    this.payload = payload;
    this.application = Objects.requireNonNull(
        new JdbcTemplate(database.dataSource())
            .execute((ConnectionCallback<Location>) Location::of));
  }

  /** Migrates through the application's data source, unless Flyway has done so. */
  public void ensureApplied() {
    if (!applied) {
      try (Connection connection = database.dataSource().getConnection()) {
        apply(connection);
      } catch (SQLException e) {
        throw new UncategorizedSQLException("Outrider migrations", null, e);
      }
    }
  }

  /** Migrates through a connection. Does nothing if the connection is to another database. */
  void apply(Connection connection) throws SQLException {
    Location current = Location.of(connection);
    if (!Objects.equals(current.catalog(), application.catalog())) {
      return;
    }
    String schema = database.schema() == null ? application.schema() : database.schema();
    // The application's schema is unknown if Flyway has only just created it.
    schema = schema == null ? current.schema() : schema;
    if (schema == null || schema.isEmpty()) {
      throw new IllegalStateException("the connection has no default schema: set outrider.schema");
    }
    new Migrator(connection, schema).migrate(sets, payload);
    applied = true;
  }
}
