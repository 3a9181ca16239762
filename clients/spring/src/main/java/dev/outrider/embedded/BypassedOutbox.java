package dev.outrider.embedded;

import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.Dialect;
import dev.outrider.jdbc.Table;
import java.util.List;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;

/** Reports the outbox that an application has left behind by setting outrider.schema. */
final class BypassedOutbox {
  private static final Log LOG = LogFactory.getLog(BypassedOutbox.class);

  private BypassedOutbox() {}

  /** Warns about event and task tables that have rows in the connection's default schema. */
  static void report(Database used) {
    if (used.schema() == null) {
      return;
    }
    try {
      var jdbc = new JdbcTemplate(used.dataSource());
      jdbc.setQueryTimeout(5); // the table can be locked
      String schema = jdbc.queryForObject(
          used.dialect() == Dialect.POSTGRES ? "select current_schema()" : "select database()",
          String.class);
      if (schema == null || schema.equals(used.schema())) {
        return;
      }
      var other = new Database(used.dataSource(), schema);
      for (Table table : List.of(Table.EVENTS, Table.TASKS)) {
        String name = other.name(table);
        if (other.exists(table)
            && !jdbc.queryForList("select 1 from " + name + " limit 1").isEmpty()) {
          LOG.warn(name + " has rows, but this application does not deliver them, because"
              + " outrider.schema is " + used.schema() + ". If some are unfinished, run an instance"
              + " without that property until they are done. If nothing else uses the table,"
              + " you can then drop it.");
        }
      }
    } catch (DataAccessException e) {
      LOG.debug("Cannot read the outbox outside outrider.schema", e); // another role may own it
    }
  }
}
