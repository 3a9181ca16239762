package dev.outrider.actuate;

import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.Dialect;
import java.util.List;
import java.util.regex.Matcher;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.core.RowMapper;

/**
 * Runs queries with a timeout, in the outbox's dialect and schema. A query can contain {limit},
 * {now} and {created_at}. The last two have the type of the column available_at.
 */
final class Queries {
  /** The number at which counting stops. */
  static final int LIMIT = 10_000;

  final boolean mysql;
  private final String qualifier;
  private final JdbcTemplate jdbc;

  Queries(Database database, int timeoutSeconds) {
    mysql = database.dialect() == Dialect.MYSQL;
    qualifier = database.schema() == null ? "" : database.dialect().quote(database.schema()) + ".";
    jdbc = new JdbcTemplate(database.dataSource());
    jdbc.setQueryTimeout(timeoutSeconds);
  }

  <T> List<T> list(String sql, RowMapper<T> mapper, Object... arguments) {
    String expanded = sql
        .replace("{limit}", "limit " + LIMIT)
        .replace("{now}",
            mysql ? "timestampdiff(microsecond, '1970-01-01', utc_timestamp(6))" : "now()")
        .replace("{created_at}", mysql ? "unix_timestamp(created_at) * 1000000" : "created_at")
        .replaceAll("(?<=from |join )(?=outbox_)", Matcher.quoteReplacement(qualifier));
    return jdbc.query(expanded, mapper, arguments);
  }

  List<String> strings(String sql, Object... arguments) {
    return list(sql, (row, n) -> row.getString(1), arguments);
  }

  /** Counts the rows that a FROM clause and its conditions select. */
  double count(String from) {
    String sql = "select count(*) from (select 1 as one " + from + " {limit}) counted";
    return list(sql, (row, n) -> row.getDouble(1)).get(0);
  }

  /** Returns the expression for the seconds since a time of the type of {now}. */
  String age(String time) {
    return mysql ? "({now} - " + time + ") / 1e6" : "extract(epoch from {now} - " + time + ")";
  }

  /** Reports whether row-level security can hide rows of a table. */
  boolean hidesRows(String table) {
    return !mysql && list("select row_security_active(?::text)", (row, n) -> row.getBoolean(1),
        qualifier + table).get(0);
  }
}
