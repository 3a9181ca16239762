package dev.outrider.jdbc;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Map;
import java.util.UUID;

/** The kind of database that holds the Outrider tables. */
public enum Dialect {
  POSTGRES,
  /** MySQL and MariaDB. */
  MYSQL;

  private static final int MAX_POSTGRES_IDENTIFIER = 63;
  private static final Map<String, Dialect> PRODUCTS =
      Map.of("PostgreSQL", POSTGRES, "MySQL", MYSQL, "MariaDB", MYSQL);

  /** Reports whether {@link #of} accepts a connection. */
  public static boolean supports(Connection connection) throws SQLException {
    return PRODUCTS.containsKey(connection.getMetaData().getDatabaseProductName());
  }

  /** Detects the dialect of a connection. */
  public static Dialect of(Connection connection) throws SQLException {
    String product = connection.getMetaData().getDatabaseProductName();
    if (!PRODUCTS.containsKey(product)) {
      throw new IllegalStateException(
          "Outrider supports PostgreSQL, MySQL and MariaDB, but the DataSource is " + product
              + ". In a test, use @AutoConfigureTestDatabase(replace = NONE) or InMemoryOutbox");
    }
    return PRODUCTS.get(product);
  }

  /** Quotes an identifier. */
  public String quote(String name) {
    if (name.isEmpty() || name.indexOf(0) >= 0) {
      throw new IllegalArgumentException("a schema or table name is empty or has a NUL character");
    }
    if (this == POSTGRES
        && name.getBytes(StandardCharsets.UTF_8).length > MAX_POSTGRES_IDENTIFIER) {
      throw new IllegalArgumentException(
          "the schema or table name " + name + " exceeds PostgreSQL's limit of 63 bytes");
    }
    String quote = this == MYSQL ? "`" : "\"";
    return quote + name.replace(quote, quote + quote) + quote;
  }

  /** Returns the JDBC parameter for a UUID column, which is binary on MySQL. */
  public Object uuid(UUID id) {
    if (this == POSTGRES) {
      return id;
    }
    return ByteBuffer.allocate(16)
        .putLong(id.getMostSignificantBits())
        .putLong(id.getLeastSignificantBits())
        .array();
  }
}
