package dev.outrider.embedded;

import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The URL and the properties of a JDBC driver. The properties include the pool's login.
 *
 * @param driver the name that the driver reports, or empty if the URL selects it
 */
record DriverArguments(String url, String driver, Map<String, String> properties) {
  private static final Pattern LOGIN = Pattern.compile("[^/]*//([^/?@:]*):?([^/?@]*)@");

  /** Reports whether the URL names a supported driver, and not a wrapper. */
  boolean isDirect() {
    return url.matches("(?s)jdbc:(postgresql|mysql|mariadb)[:+].*");
  }

  /** Returns the arguments that reach the real driver, which a wrapper can hide. */
  DriverArguments reaching(Observation real) {
    var given = new DriverArguments(url, real.driver(), properties);
    if (isDirect()) {
      return given;
    }
    // A wrapper can pass its URL's parameters as properties, and MariaDB's driver masks passwords.
    Map<String, String> all = given.merge(new HashMap<>());
    if (url.startsWith("jdbc:tc:")) { // Testcontainers ignores the pool's login
      all.put("user", given.parameters().getOrDefault("user", "test"));
      all.put("password", given.parameters().getOrDefault("password", "test"));
    }
    String unmasked = real.url().replaceAll("(?<=[?&])\\w+=\\*\\*\\*(&|$)", "");
    return new DriverArguments(unmasked, real.driver(), all);
  }

  /** Replaces the properties with the login of other arguments. The URL's password is kept. */
  DriverArguments withLoginOf(DriverArguments other) {
    Map<String, String> theirs = other.effective();
    return new DriverArguments(url, driver, Map.of("user", theirs.getOrDefault("user", ""),
        "password", effective().getOrDefault("password", theirs.getOrDefault("password", ""))));
  }

  boolean isMariaDb() {
    return driver.isEmpty()
        ? url.startsWith("jdbc:mariadb:") || url.contains("permitMysqlScheme")
        : driver.contains("MariaDB");
  }

  /** Returns the settings that the driver uses, by names in any case. */
  Map<String, String> effective() {
    Map<String, String> all = merge(new TreeMap<>(String.CASE_INSENSITIVE_ORDER));
    Matcher login = LOGIN.matcher(url);
    if (login.lookingAt()) {
      all.putIfAbsent("user", decode(login.group(1).replace("+", "%2B")));
      all.putIfAbsent("password", decode(login.group(2).replace("+", "%2B")));
    }
    return all;
  }

  /** Only MySQL Connector/J lets the properties override the URL. */
  private Map<String, String> merge(Map<String, String> all) {
    all.putAll(properties);
    all.putAll(parameters());
    if (!isMariaDb() && (url.startsWith("jdbc:mysql") || driver.contains("MySQL"))) {
      all.putAll(properties);
    }
    return all;
  }

  Map<String, String> parameters() {
    var parameters = new HashMap<String, String>();
    for (String pair : url.replaceFirst("^[^?]*\\??", "").split("&")) {
      String[] parts = pair.split("=", 2);
      parameters.put(parts[0], parts.length == 2 ? decode(parts[1]) : "");
    }
    parameters.remove("");
    return parameters;
  }

  private String decode(String value) {
    try {
      return isMariaDb() ? value : URLDecoder.decode(value, StandardCharsets.UTF_8);
    } catch (IllegalArgumentException e) {
      return value; // as the child does
    }
  }

  Map<String, Object> toMap() {
    return new HashMap<>(Map.of("url", url, "driver", driver, "properties", properties));
  }

  @Override
  public String toString() {
    return "the arguments of a JDBC driver"; // without the password
  }
}
