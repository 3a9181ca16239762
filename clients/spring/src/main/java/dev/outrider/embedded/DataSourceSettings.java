package dev.outrider.embedded;

import dev.outrider.autoconfigure.OutriderEmbeddedProperties;
import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.Dialect;
import dev.outrider.jdbc.Routes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.util.ResourceUtils;

/** Reads the connection from the data source, because the properties can name another database. */
final class DataSourceSettings {
  /** The settings and system properties that name a file which the starter converts. */
  private static final Pattern CONVERTED =
      Pattern.compile("(?i)sslcert|sslkey|.*(trust|key)Store(Url)?");

  /** What was last read from the database. The schema has members of the child's settings. */
  private record Session(Observation real, Map<String, String> schema) {}

  private final Supplier<Database> database;
  private final OutriderEmbeddedProperties overrides;
  private volatile @Nullable Session session;

  DataSourceSettings(Supplier<Database> database, OutriderEmbeddedProperties overrides) {
    this.database = database;
    this.overrides = overrides;
  }

  private Pool pool() {
    Pool pool = Pool.of(database.get().dataSource());
    if (pool == null && overrides.getUrl() == null) {
      throw new IllegalStateException("cannot read the address of the data source "
          + database.get().dataSource().getClass().getName()
          + "; set outrider.embedded.url, .username and .password");
    }
    return pool == null ? new Pool(new DriverArguments("", "", Map.of()), true, 0) : pool;
  }

  /** Returns {@link Pool#size}. */
  int poolSize() {
    return pool().size();
  }

  private DriverArguments forChild(Supplier<DriverArguments> application) {
    if (overrides.getUrl() == null) {
      return application.get();
    }
    var explicit = new DriverArguments(overrides.getUrl(), "", Map.of());
    return overrides.getUsername() != null || explicit.effective().containsKey("user")
        ? explicit
        : explicit.withLoginOf(application.get());
  }

  /** Returns a value that changes with the password and the certificates. It does not connect. */
  Object login() {
    DriverArguments arguments = forChild(() -> pool().arguments());
    var state = new ArrayList<Object>(List.of(arguments));
    for (Map<?, ?> settings :
        List.of(arguments.parameters(), arguments.properties(), System.getProperties())) {
      settings.forEach((name, location) -> {
        if (CONVERTED.matcher(name.toString()).matches()) {
          state.add(content(location.toString()));
        }
      });
    }
    return state;
  }

  private static Object content(String location) {
    try {
      return ByteBuffer.wrap(Files.readAllBytes(ResourceUtils.getFile(location).toPath()));
    } catch (IOException | RuntimeException e) {
      return "no file"; // the conversion reports the error if it needs the file
    }
  }

  /** Connects, and returns the member application of the child's settings. */
  Map<String, Object> observe() {
    var schema = new HashMap<String, String>();
    // The pool can select a schema or database after it has connected.
    var jdbc = new JdbcTemplate(database.get().dataSource());
    if (database.get().dialect() == Dialect.POSTGRES) {
      jdbc.queryForList("select array_to_string(array(select quote_ident(s)"
          + " from unnest(current_schemas(false)) s), ',') from pg_settings"
          + " where name = 'search_path' and (source in ('session', 'user', 'database user')"
          + " or ? and source <> 'client' and current_schema() = current_user)", String.class,
          overrides.getUsername() != null).forEach(path -> schema.put("search_path", path));
    } else if (overrides.getUrl() == null) {
      String current = jdbc.queryForObject("select database()", String.class);
      schema.put("database", Objects.requireNonNullElse(current, ""));
    }
    Observation real = Observation.of(database.get().dataSource());
    session = new Session(real, schema);
    Pool pool = pool();
    Map<String, Object> application = pool.arguments().reaching(real).toMap();
    application.putAll(Map.of("view", real.view(), "explicit", overrides.getUrl() != null,
        "hidden_properties", pool.hidesProperties(),
        "routed", Routes.exist(database.get().dataSource())));
    return application;
  }

  /** Reports whether the server's address is known. A wrapper hides it until {@link #observe}. */
  boolean hasAddress() {
    return session != null || forChild(() -> pool().arguments()).isDirect();
  }

  /** Returns the member database, with what {@link #observe} has found. It does not connect. */
  Map<String, Object> describe() {
    Session seen = session;
    DriverArguments arguments = forChild(
        () -> seen == null ? pool().arguments() : pool().arguments().reaching(seen.real()));
    Map<String, Object> settings = arguments.toMap();
    settings.putAll(seen == null ? Map.of() : seen.schema());
    settings.put("tls", certificates(arguments));
    if (overrides.getUsername() != null) {
      settings.putAll(Map.of("user", overrides.getUsername(), "password", overrides.getPassword()));
    }
    return settings;
  }

  /** Describes to the child, in the background, where a routing data source writes. */
  void reportRoutes(Consumer<Map<String, Object>> child) {
    String schema = Objects.requireNonNullElse(database.get().schema(), "");
    database.get().watchRoutes(write -> Child.inBackground("outrider-route", () -> {
      try {
        Observation target = Observation.of(write.target());
        if (target.url().equals(write.url())) {
          child.accept(Map.of("written", Map.of("url", target.url(), "view", target.view(),
              "schema", schema, "table", write.table())));
        }
      } catch (RuntimeException e) {
        LogFactory.getLog(DataSourceSettings.class).debug("cannot describe a route", e);
      }
    }));
  }

  private static Map<String, String> certificates(DriverArguments c) {
    Map<String, String> all = c.effective();
    if (c.url().startsWith("jdbc:postgresql:")) {
      return postgresCertificates(all);
    }
    // MySQL's and MariaDB's drivers have different names for the same settings.
    Map.of("trustStore", "trustCertificateKeyStore", "keyStore", "clientCertificateKeyStore")
        .forEach((mariadb, mysql) -> Map.of("", "Url", "Type", "Type", "Password", "Password")
            .forEach((to, from) -> all.putIfAbsent(mariadb + to, all.get(mysql + from))));
    boolean verifies = all.getOrDefault("sslMode", "").matches("(?i)verify.*")
        || all.getOrDefault("verifyServerCertificate", "").matches("(?i)true|yes")
        || c.isMariaDb() && all.getOrDefault("useSsl", "false").matches("(?i)true|1|");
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
