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
   * Creates a missing set at its latest version, and takes another to its default version. If the
   * application can run without a migration that fails or could block inserts, it logs a warning.
   */
  public Migrations(Database database, Collection<MigrationSet> sets, PayloadColumn payload) {
    this(database, sets, payload, Map.of());
  }

  /**
   * Creates an instance without connecting.
   *
   * @param versions the last version to apply to a set, instead of its default version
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
    var required = new ArrayList<Script>();
    var optional = new ArrayList<List<Script>>();
    for (MigrationSet set : sets.stream().sorted().toList()) {
      List<Script> all = Script.of(dialect, payload, set);
      if (versions.containsKey(set)) {
        required.addAll(Script.upTo(dialect, payload, set, versions.get(set)));
      } else if (!recorded.contains(all.get(0).id())) {
        required.addAll(all);
      } else {
        required.addAll(all.subList(0, set.requiredVersion(dialect)));
        optional.add(all.subList(set.requiredVersion(dialect), set.defaultVersion(dialect)));
      }
    }
    migrator.migrate(missing(required, recorded));
    for (List<Script> scripts : optional) {
      migrator.migrateOrPostpone(missing(scripts, recorded));
    }
    applied = true;
  }

  private static List<Script> missing(List<Script> scripts, Set<String> recorded) {
    return scripts.stream().filter(script -> !recorded.contains(script.id())).toList();
  }
}
