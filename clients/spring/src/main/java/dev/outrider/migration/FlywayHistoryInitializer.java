package dev.outrider.migration;

import dev.outrider.jdbc.Dialect;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.flywaydb.core.Flyway;
import org.flywaydb.core.api.FlywayException;
import org.flywaydb.core.api.callback.Callback;
import org.flywaydb.core.api.configuration.Configuration;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.config.BeanPostProcessor;

/**
 * Makes Flyway treat a schema that has only Outrider tables as empty, by creating an empty history
 * table. After {@code outrider migrate up}, Flyway would otherwise refuse the schema or, with
 * baseline-on-migrate, silently skip the application's first migration.
 */
public final class FlywayHistoryInitializer implements BeanPostProcessor {
  private static final Log LOG = LogFactory.getLog(FlywayHistoryInitializer.class);
  private static final String[] TABLE_TYPES = {
    "TABLE", "PARTITIONED TABLE", "FOREIGN TABLE", "VIEW", "MATERIALIZED VIEW"
  };

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (bean instanceof Flyway flyway && flyway.getConfiguration().getDataSource() != null) {
      try {
        String history = missingHistory(flyway.getConfiguration());
        if (history != null) {
          create(flyway.getConfiguration(), history);
        }
      } catch (SQLException | FlywayException e) {
        // Another instance may have created the table. Flyway reports any lasting problem itself.
        LOG.info("Outrider did not prepare Flyway's history table: " + e.getMessage());
      }
    }
    return bean;
  }

  /** Returns the name of the history table if Flyway's schemas have only Outrider tables. */
  private static @Nullable String missingHistory(Configuration flyway) throws SQLException {
    try (Connection connection = flyway.getDataSource().getConnection()) {
      if (!Dialect.supports(connection)) {
        return null;
      }
      Dialect dialect = Dialect.of(connection);
      var schemas = new ArrayList<>(List.of(flyway.getSchemas()));
      if (flyway.getDefaultSchema() != null) {
        schemas.add(0, flyway.getDefaultSchema());
      } else if (schemas.isEmpty()) {
        schemas.add(dialect == Dialect.MYSQL ? connection.getCatalog() : connection.getSchema());
      }
      List<String> tables = tables(connection, dialect, schemas);
      boolean onlyOutrider = tables.contains("outbox_migrations")
          && !tables.contains(flyway.getTable())
          && tables.stream().allMatch(t -> t.startsWith("outbox_") || t.equals("inbox_events"));
      return onlyOutrider
          ? dialect.quote(schemas.get(0)) + "." + dialect.quote(flyway.getTable())
          : null;
    }
  }

  private static List<String> tables(
      Connection connection, Dialect dialect, List<@Nullable String> schemas) throws SQLException {
    var tables = new ArrayList<String>();
    boolean mysql = dialect == Dialect.MYSQL;
    for (String schema : schemas) {
      try (ResultSet rows = connection.getMetaData()
          .getTables(mysql ? schema : null, mysql ? null : schema, "%", TABLE_TYPES)) {
        while (schema != null && rows.next()) {
          // The argument is a pattern, so it can also match other schemas.
          if (schema.equals(rows.getString(mysql ? "TABLE_CAT" : "TABLE_SCHEM"))) {
            tables.add(rows.getString("TABLE_NAME"));
          }
        }
      }
    }
    return tables;
  }

  /** Only baseline() creates the table. Its row is deleted because it would hide a version 0. */
  private static void create(Configuration flyway, String history) throws SQLException {
    Flyway.configure(flyway.getClassLoader())
        .configuration(flyway)
        .callbacks(new Callback[0])
        .baselineVersion("0")
        .baselineDescription("Outrider")
        .load()
        .baseline();
    try (Connection connection = flyway.getDataSource().getConnection();
        Statement statement = connection.createStatement()) {
      statement.execute(
          "delete from " + history + " where type = 'BASELINE' and description = 'Outrider'");
      if (!connection.getAutoCommit()) {
        connection.commit();
      }
    }
  }
}
