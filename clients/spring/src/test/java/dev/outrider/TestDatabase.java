package dev.outrider;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.zaxxer.hikari.HikariDataSource;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import javax.sql.DataSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.transaction.support.TransactionTemplate;

/** A database of its own on one of the servers of {@code scripts/servers env}. */
public final class TestDatabase implements AutoCloseable {
  /** A server, with the driver that connects to it. */
  public enum Server {
    POSTGRES("postgresql"),
    MYSQL("mysql"),
    MARIADB("mariadb");

    private final String driver;

    Server(String driver) {
      this.driver = driver;
    }
  }

  private static final Map<Server, TestDatabase> SHARED = new EnumMap<>(Server.class);

  private final Server server;
  private final URI address;
  private final String name = "spring_" + UUID.randomUUID().toString().replace("-", "");
  private final HikariDataSource pool = new HikariDataSource();

  private TestDatabase(Server server) {
    this.server = server;
    address = URI.create(environment("OUTRIDER_TEST_" + server));
    administer("create database " + name);
    pool.setJdbcUrl(jdbcUrl());
    pool.setMinimumIdle(0);
    pool.setMaximumPoolSize(4);
  }

  /** Creates a database without tables. The caller closes it. */
  public static TestDatabase empty(Server server) {
    return new TestDatabase(server);
  }

  /** Returns a database with the event, task and inbox tables that all tests share. */
  public static synchronized TestDatabase shared(Server server) {
    return SHARED.computeIfAbsent(server, key -> {
      var database = new TestDatabase(key);
      Runtime.getRuntime().addShutdownHook(new Thread(database::close));
      database.migrate("--set", "stream,tasks,inbox");
      return database;
    });
  }

  /** Returns a variable. If it is unset, the test is skipped, or fails if servers are required. */
  public static String environment(String variable) {
    String value = System.getenv().getOrDefault(variable, "");
    boolean required = System.getenv("CI") != null || System.getenv("OUTRIDER_TEST_REQUIRE") != null;
    if (value.isEmpty() && required) {
      throw new IllegalStateException(variable + " is not set");
    }
    assumeTrue(!value.isEmpty(), variable + " is not set");
    return value;
  }

  /** Runs the outrider binary, requires success, and returns its output. */
  public static String outrider(String... arguments) {
    var command = new ArrayList<>(List.of(environment("OUTRIDER_BIN")));
    command.addAll(List.of(arguments));
    try {
      Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
      String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
      if (process.onExit().join().exitValue() != 0) {
        throw new IllegalStateException(command + " failed: " + output);
      }
      return output;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Runs {@code outrider migrate up} on this database. */
  public String migrate(String... flags) {
    var arguments = new ArrayList<>(List.of("migrate", "up", "--db", dsn()));
    arguments.addAll(List.of(flags));
    return outrider(arguments.toArray(String[]::new));
  }

  public String name() {
    return name;
  }

  /** Returns the address in the form that the outrider binary takes. */
  public String dsn() {
    String query = address.getRawQuery() == null ? "" : "?" + address.getRawQuery();
    return address.getScheme() + "://" + address.getRawAuthority() + "/" + name + query;
  }

  /** Returns the JDBC URL, which includes the credentials. */
  public String jdbcUrl() {
    return jdbcUrl(name);
  }

  private String jdbcUrl(String database) {
    String[] user = address.getRawUserInfo().split(":", 2);
    return "jdbc:%s://%s:%d/%s?user=%s%s".formatted(
        server.driver, address.getHost(), address.getPort(), database, user[0],
        user.length > 1 ? "&password=" + user[1] : "");
  }

  public DataSource dataSource() {
    return pool;
  }

  public JdbcTemplate jdbc() {
    return new JdbcTemplate(pool);
  }

  public TransactionTemplate transactions() {
    return new TransactionTemplate(new JdbcTransactionManager(pool));
  }

  /** Points a Spring Boot test at this database, and disables the application's Flyway. */
  public void register(DynamicPropertyRegistry registry) {
    registry.add("spring.datasource.url", this::jdbcUrl);
    registry.add("spring.datasource.hikari.minimum-idle", () -> 0);
    registry.add("spring.flyway.enabled", () -> false);
  }

  @Override
  public void close() {
    pool.close();
    administer("drop database " + name + (server == Server.POSTGRES ? " with (force)" : ""));
  }

  private void administer(String sql) {
    var admin = new DriverManagerDataSource(jdbcUrl(address.getPath().replaceFirst("^/", "")));
    new JdbcTemplate(admin).execute(sql);
  }
}
