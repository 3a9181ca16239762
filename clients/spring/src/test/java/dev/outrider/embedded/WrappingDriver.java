package dev.outrider.embedded;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.Properties;

/** Imitates the drivers that wrap another one. It passes the URL's parameters as properties, as the AWS wrapper does. */
public class WrappingDriver extends org.postgresql.Driver {
  /** The address that a jdbc:tc: URL leads to. */
  static volatile String container = "";

  @Override
  public boolean acceptsURL(String url) {
    return url.matches("jdbc:(otel|aws-wrapper|tc):.*");
  }

  @Override
  public Connection connect(String url, Properties given) throws SQLException {
    var properties = new Properties();
    properties.putAll(given);
    String[] parts = url.replaceFirst(":[\\w-]+", "").split("[?&]");
    for (int i = 1; i < parts.length; i++) {
      properties.put(parts[i].split("=")[0], parts[i].split("=")[1]);
    }
    if (url.startsWith("jdbc:aws-wrapper:")) {
      return DriverManager.getConnection(parts[0], properties);
    }
    return url.startsWith("jdbc:tc:")
        ? DriverManager.getConnection(container, properties)
        : DriverManager.getConnection(url.replaceFirst(":[\\w-]+", ""), given);
  }
}
