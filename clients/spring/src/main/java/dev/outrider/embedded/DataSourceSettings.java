package dev.outrider.embedded;

import com.zaxxer.hikari.HikariConfigMXBean;
import com.zaxxer.hikari.HikariDataSource;
import dev.outrider.autoconfigure.OutriderEmbeddedProperties;
import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.Dialect;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import java.util.TreeMap;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.jdbc.DataSourceBuilder;
import org.springframework.boot.jdbc.DataSourceUnwrapper;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.AbstractDriverBasedDataSource;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.SimpleDriverDataSource;
import org.springframework.util.ClassUtils;

/** Reads the connection from the data source, because the properties can name another database. */
record DataSourceSettings(Database database, OutriderEmbeddedProperties overrides) {
  /** The arguments of a JDBC driver. */
  record Connection(String url, String user, String password, Map<String, String> properties) {
    Connection(
        String url, @Nullable String user, @Nullable String password, @Nullable Properties given) {
      this(url, Objects.requireNonNullElse(user, ""), Objects.requireNonNullElse(password, ""),
          new HashMap<>());
      if (given != null) {
        given.forEach((name, value) -> properties.put(name.toString(), value.toString()));
      }
    }

    @Override
    public String toString() {
      return "the connection of " + user;
    }
  }

  Connection connection() {
    Connection found = overrides.getUrl() == null
        ? of(database.dataSource())
        : new Connection(overrides.getUrl(), "", "", Map.of());
    if (overrides.getUsername() != null) {
      return new Connection(
          found.url(), overrides.getUsername(), overrides.getPassword(), found.properties());
    }
    return found;
  }

  private static Connection of(DataSource dataSource) {
    if (dataSource instanceof DelegatingDataSource proxy && proxy.getTargetDataSource() != null) {
      return of(proxy.getTargetDataSource());
    }
    if (dataSource instanceof AbstractDriverBasedDataSource plain && plain.getUrl() != null) {
      return new Connection(plain.getUrl(), plain.getUsername(), plain.getPassword(),
          plain.getConnectionProperties());
    }
    if (ClassUtils.isPresent("com.zaxxer.hikari.HikariDataSource", null)) {
      Connection pooled = Hikari.of(dataSource);
      if (pooled != null) {
        return pooled;
      }
    }
    try {
      var copy = DataSourceBuilder.derivedFrom(dataSource).type(SimpleDriverDataSource.class);
      SimpleDriverDataSource plain = copy.build();
      return new Connection(Objects.requireNonNull(plain.getUrl()), plain.getUsername(),
          plain.getPassword(), (Properties) null);
    } catch (RuntimeException e) {
      throw new IllegalStateException("cannot read the address of the data source "
          + dataSource.getClass().getName()
          + "; set outrider.embedded.url, .username and .password");
    }
  }

  /** Is loaded only if HikariCP is present. */
  private static final class Hikari {
    static @Nullable Connection of(DataSource dataSource) {
      HikariDataSource pool =
          DataSourceUnwrapper.unwrap(dataSource, HikariConfigMXBean.class, HikariDataSource.class);
      if (pool != null && pool.getDataSource() != null) {
        return DataSourceSettings.of(pool.getDataSource());
      }
      return pool == null || pool.getJdbcUrl() == null ? null : new Connection(
          pool.getJdbcUrl(), pool.getUsername(), pool.getPassword(),
          pool.getDataSourceProperties());
    }
  }

  /** Returns the member database of the child's settings. */
  Map<String, Object> describe() {
    Connection c = connection();
    var settings = new HashMap<String, Object>(Map.of("url", c.url(), "user", c.user(),
        "password", c.password(), "properties", c.properties(), "tls", certificates(c)));
    // The pool can select a schema or database after it has connected.
    var jdbc = new JdbcTemplate(database.dataSource());
    if (database.dialect() == Dialect.POSTGRES) {
      jdbc.queryForList("select array_to_string(array(select quote_ident(s)"
          + " from unnest(current_schemas(false)) s), ',') from pg_settings"
          + " where name = 'search_path' and (source in ('session', 'user', 'database user')"
          + " or ? and source <> 'client' and current_schema() = current_user)", String.class,
          overrides.getUsername() != null).forEach(path -> settings.put("search_path", path));
    } else if (overrides.getUrl() == null) {
      String current = jdbc.queryForObject("select database()", String.class);
      settings.put("database", Objects.requireNonNullElse(current, ""));
    }
    return settings;
  }

  private static Map<String, String> certificates(Connection c) {
    var all = new TreeMap<String, String>(String.CASE_INSENSITIVE_ORDER);
    all.putAll(c.properties());
    boolean encoded = !c.url().startsWith("jdbc:mariadb:");
    for (String pair : c.url().substring(c.url().indexOf('?') + 1).split("&")) {
      String[] parts = pair.split("=", 2);
      if (parts.length == 2 && parts[0].matches("(?i).*(ssl|store|key|cert).*")) {
        all.put(parts[0], encoded ? URLDecoder.decode(parts[1], StandardCharsets.UTF_8) : parts[1]);
      }
    }
    if (c.url().startsWith("jdbc:postgresql:")) {
      return postgresCertificates(all);
    }
    // MySQL's and MariaDB's drivers have different names for the same settings.
    Map.of("trustStore", "trustCertificateKeyStore", "keyStore", "clientCertificateKeyStore")
        .forEach((mariadb, mysql) -> Map.of("", "Url", "Type", "Type", "Password", "Password")
            .forEach((to, from) -> all.putIfAbsent(mariadb + to, all.get(mysql + from))));
    boolean verifies = all.getOrDefault("sslMode", "").matches("(?i)verify.*")
        || all.getOrDefault("verifyServerCertificate", "").matches("(?i)true|yes")
        || !encoded && all.getOrDefault("useSsl", "").matches("(?i)true");
    return new Certificates()
        .trust("the JDBC trust store", all.get("trustStore"), all.get("trustStoreType"),
            all.get("trustStorePassword"))
        .key("the JDBC key store", all.get("keyStore"), all.get("keyStoreType"),
            all.get("keyStorePassword"), all.get("keyPassword"))
        .orJvmDefaults(verifies, !all.getOrDefault("fallbackToSystemKeyStore", "").equals("false"))
        .toMap();
  }

  private static Map<String, String> postgresCertificates(Map<String, String> all) {
    boolean jvm = all.getOrDefault("sslfactory", "").endsWith("DefaultJavaSSLFactory");
    var certificates = new Certificates().orJvmDefaults(jvm, jvm);
    String key = all.getOrDefault("sslkey", "");
    if (key.endsWith(".p12") || key.endsWith(".pfx")) {
      certificates.key("sslkey", key, "PKCS12", all.getOrDefault("sslpassword", ""), null);
    } else if (!key.isEmpty() && all.containsKey("sslcert") && !all.containsKey("sslpassword")) {
      certificates.derKey(all.get("sslcert"), key);
    }
    return certificates.toMap();
  }
}
