package dev.outrider.migration;

import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.Dialect;
import dev.outrider.jdbc.PayloadColumn;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.UncategorizedSQLException;
import org.springframework.jdbc.core.ConnectionCallback;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.util.function.SingletonSupplier;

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
  private final Map<MigrationSet, Integer> versions;
  /** The application's default schema can differ from Flyway's. */
  private final SingletonSupplier<Location> location;
  private volatile boolean applied;

  /**
   * Creates a missing set at its latest version, and takes another to its required version. It
   * refuses a migration that could block inserts into a large table.
   */
  public Migrations(Database database, Collection<MigrationSet> sets, PayloadColumn payload) {
    this(database, sets, payload, Map.of());
  }

  /**
   * Creates an instance without connecting.
   *
   * @param versions the last version to apply to a set, if it is not below the required one
   */
  public Migrations(
      Database database, Collection<MigrationSet> sets, PayloadColumn payload,
      Map<MigrationSet, Integer> versions) {
    this.database = database;
    this.sets = Set.copyOf(sets);
    this.payload = payload;
    this.versions = Map.copyOf(versions);
    this.location = SingletonSupplier.of(() -> new JdbcTemplate(database.dataSource())
        .execute((ConnectionCallback<Location>) Location::of));
  }

  /** Finds the application's default schema, and returns false if it cannot connect. */
  public boolean tryToLocate() {
    try {
      return sets.isEmpty() || location.get() != null;
    } catch (DataAccessException e) {
      return false; // ensureApplied reports the error if it persists
    }
  }

  /** Migrates through the application's data source, unless Flyway has done so. */
  public void ensureApplied() {
    if (!applied && !sets.isEmpty()) {
      location.obtain(); // first, because the pool may have only one connection
      try (Connection connection = database.dataSource().getConnection()) {
        apply(connection);
      } catch (SQLException e) {
        throw new UncategorizedSQLException("Outrider migrations", null, e);
      }
    }
  }

  /** Migrates through a connection. Does nothing if the connection is to another database. */
  void apply(Connection connection) throws SQLException {
    if (sets.isEmpty()) {
      return;
    }
    Location application = location.obtain();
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
    Dialect dialect = Dialect.of(connection);
    var migrator = new Migrator(connection, schema);
    Set<String> recorded = migrator.recorded();
    var upgrades = new ArrayList<Script>();
    var additions = new ArrayList<Script>();
    for (MigrationSet set : sets.stream().sorted().toList()) {
      List<Script> all = Script.of(dialect, payload, set);
      boolean exists = recorded.contains(all.getFirst().id());
      int required = set.requiredVersion(dialect);
      int wanted = versions.getOrDefault(set, exists ? required : all.size());
      if (wanted < 1 || wanted > all.size()) {
        throw new IllegalStateException("outrider.migrations.versions." + all.getFirst().set()
            + " is " + wanted + ", but this starter has versions 1 to " + all.size()
            + " for " + dialect);
      }
      for (Script script : all.subList(0, Math.max(required, wanted))) {
        if (!recorded.contains(script.id())) {
          (exists && script.version() <= required ? upgrades : additions).add(script);
        }
      }
    }
    migrator.upgrade(upgrades); // This is first, so that a refusal changes nothing.
    migrator.migrate(additions);
    applied = true;
  }
}
