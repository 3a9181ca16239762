package dev.outrider.embedded;

import dev.outrider.jdbc.Dialect;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import javax.sql.DataSource;
import org.apache.commons.logging.LogFactory;
import org.springframework.jdbc.core.ConnectionCallback;
import org.springframework.jdbc.core.JdbcTemplate;

/** What a real connection of the application sees. The child compares the view with its own. */
record Observation(String url, String driver, Map<String, String> view) {
  /** The same statements as in internal/app/embedded/view.go. */
  private static final Map<Dialect, List<String>> STATEMENTS = Map.of(
      Dialect.POSTGRES, List.of(
          """
          select 'database', current_database()::text
          union all select 'started', extract(epoch from pg_postmaster_start_time())::text
          union all select 'read_only', case when pg_is_in_recovery() then 'ON' else 'OFF' end
          union all select 'schema ' || n, s
            from unnest(current_schemas(false)) with ordinality p (s, n)
          union all (select 'table ' || nspname || '.' || relname,
              case when relkind in ('r', 'p') then 'BASE TABLE' else 'VIEW' end
            from pg_class c join pg_namespace n on n.oid = relnamespace
            where relkind in ('r', 'p', 'v', 'f') and not relispartition
            and (nspname = any (current_schemas(false))
              or relname in ('outbox_events', 'outbox_tasks'))
            order by relname not like 'outbox%', 1 limit 20000)
          """,
          """
          select 'ssl_cipher', coalesce(cipher, '') from pg_stat_ssl
            where pid = pg_backend_pid() and ssl is not null
          """,
          "select 'cluster', system_identifier::text from pg_control_system()"),
      Dialect.MYSQL, List.of(
          """
          show variables where variable_name in ('hostname', 'port', 'server_id', 'server_uuid',
            'read_only', 'innodb_read_only', 'log_bin', 'wsrep_on', 'lower_case_table_names')
          """,
          "show session status like 'Ssl_cipher'",
          "select 'schema 1', database()",
          """
          select concat('table ', table_schema, '.', table_name), table_type
            from information_schema.tables
            where table_schema = database() order by 1 limit 20000
          """,
          """
          select concat('table ', table_schema, '.', table_name), table_type
            from information_schema.tables
            where table_name in ('outbox_events', 'outbox_tasks') limit 20000
          """));

  static Observation of(DataSource dataSource) {
    return Objects.requireNonNull(
        new JdbcTemplate(dataSource).execute((ConnectionCallback<Observation>) Observation::read));
  }

  private static Observation read(Connection connection) throws SQLException {
    var view = new HashMap<String, String>();
    for (String sql : STATEMENTS.get(Dialect.of(connection))) {
      try (Statement statement = connection.createStatement();
          ResultSet rows = statement.executeQuery(sql)) {
        while (rows.next()) {
          view.put(rows.getString(1).replaceFirst("^Ssl_", "ssl_"),
              Objects.requireNonNullElse(rows.getString(2), ""));
        }
      } catch (SQLException e) { // the comparison can then be inconclusive
        LogFactory.getLog(Observation.class).debug("cannot describe the connection", e);
      }
    }
    return new Observation(String.valueOf(connection.getMetaData().getURL()),
        String.valueOf(connection.getMetaData().getDriverName()), view);
  }

  @Override
  public String toString() {
    return "a connection of " + driver; // the URL can have a password
  }
}
