package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.zaxxer.hikari.HikariDataSource;
import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.Routes;
import dev.outrider.jdbc.Table;
import dev.outrider.task.TaskContext;
import dev.outrider.task.TaskHandler;
import java.io.IOException;
import java.io.StringReader;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Supplier;
import javax.sql.DataSource;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.ssl.pem.PemContent;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Compares the connections of the application and of the child on real servers. */
@ExtendWith(OutputCaptureExtension.class)
class ConnectionTest extends Applications {
  private static final String FULL = "OUTRIDER_TEST_FULL";
  private static final String PASSWORD = "never-shown";
  private static final String UNREAD = "no source of this Outrider is known to read";

  private final Deque<AutoCloseable> resources = new ArrayDeque<>();
  private final String user = "u" + UUID.randomUUID().toString().substring(0, 8);
  private CapturedOutput log;

  static class Work {
    final List<String> done = new CopyOnWriteArrayList<>();

    @TaskHandler("Quick")
    void quick(TaskContext task) {
      done.add(task.aggregateId());
    }
  }

  @BeforeEach
  void capture(CapturedOutput output) {
    log = output;
  }

  @AfterEach
  void closeResources() throws Exception {
    while (!resources.isEmpty()) {
      resources.pop().close();
    }
  }

  private <T extends AutoCloseable> T closing(T resource) {
    resources.push(resource);
    return resource;
  }

  private static void onlyInFullRunUnless(boolean always) {
    assumeTrue(always || System.getenv(FULL) != null, FULL + " is not set");
  }

  /** Creates a database, and a user without global privileges. On PostgreSQL, the user owns the schemas shop and other. */
  private TestDatabase database(Server server) {
    var admin = TestDatabase.shared(server).jdbc();
    admin.execute("create user " + user + (server == Server.POSTGRES ? " password '" : " identified by '") + PASSWORD + "'");
    closing(() -> admin.execute("drop user " + user));
    return anotherDatabase(server);
  }

  private TestDatabase anotherDatabase(Server server) {
    var db = closing(TestDatabase.empty(server));
    db.jdbc().execute(server == Server.POSTGRES
        ? "grant all on schema public to %1$s; create schema shop authorization %1$s; create schema other authorization %1$s".formatted(user)
        : "grant all on " + db.name() + ".* to " + user);
    return db;
  }

  private static String url(TestDatabase db) {
    return db.jdbcUrl().replaceFirst("\\?.*", "");
  }

  private static String pooled(TestDatabase db) {
    return url(db).replaceFirst(":\\d+/", ":" + URI.create(TestDatabase.environment("OUTRIDER_TEST_POSTGRES_POOLER")).getPort() + "/") + "?prepareThreshold=0";
  }

  private static Properties properties(String pairs) throws IOException {
    var properties = new Properties();
    properties.load(new StringReader(pairs.replace(';', '\n')));
    return properties;
  }

  private HikariDataSource hikari(String url) {
    var pool = closing(new HikariDataSource());
    pool.setJdbcUrl(url);
    pool.setUsername(user);
    pool.setPassword(PASSWORD);
    pool.setMinimumIdle(0);
    return pool;
  }

  private DataSource pool(String kind, String driver, String url, String properties) throws IOException {
    if (kind.equals("hikari")) {
      var pool = hikari(url);
      pool.setDriverClassName(driver);
      pool.setDataSourceProperties(properties(properties));
      return pool;
    }
    var pool = new org.apache.tomcat.jdbc.pool.DataSource();
    closing(pool::close);
    pool.setDriverClassName(driver);
    pool.setUrl(url);
    pool.setUsername(user);
    pool.setPassword(PASSWORD);
    pool.setConnectionProperties(properties);
    pool.setInitialSize(1);
    return pool;
  }

  private ApplicationContextRunner working(DataSource dataSource, String... properties) {
    return application(dataSource, properties).withPropertyValues("outrider.migrations.sets=tasks,ops").withBean(Work.class);
  }

  private static void write(ApplicationContext context, String key) {
    new TransactionTemplate(new JdbcTransactionManager(context.getBean(DataSource.class)))
        .executeWithoutResult(status -> context.getBean(Outbox.class).enqueue(Task.of("Quick", null).unique(key)));
  }

  private static void deliver(ApplicationContext context) {
    String key = UUID.randomUUID().toString();
    write(context, key);
    until(() -> context.getBean(Work.class).done.contains(key));
  }

  private void deliversWithoutWarning(DataSource dataSource, String... properties) {
    working(dataSource, properties).run(ConnectionTest::deliver);
    assertThat(log).doesNotContain("cannot co", "TLS", UNREAD, PASSWORD);
  }

  private void stops(ApplicationContextRunner application, String... texts) {
    application.run(context -> assertThat(context).getFailure().cause().hasMessageContainingAll(texts).hasMessageNotContaining(PASSWORD));
  }

  /** MySQL reports the transport of each connection. MariaDB does not, so there the login requires TLS. */
  @ParameterizedTest
  @CsvSource({
      "true, tomcat, MYSQL, com.mysql.cj.jdbc.Driver, mysql, sslMode=DISABLED, sslMode=REQUIRED, true",
      "false, hikari, MARIADB, org.mariadb.jdbc.Driver, mariadb, sslMode=trust, sslMode=disable, true",
      "false, hikari, MYSQL, com.mysql.cj.jdbc.Driver, mysql, useSSL=false, useSSL=true;requireSSL=true, true",
      "false, hikari, MYSQL, com.mysql.cj.jdbc.Driver, mysql, sslMode=REQUIRED&allowPublicKeyRetrieval=true, sslMode=DISABLED, false",
      "false, hikari, MYSQL, com.mysql.cj.jdbc.Driver, mysql, permitMysqlScheme=true&sslMode=DISABLED, sslMode=REQUIRED, true",
      "false, hikari, MYSQL, com.mysql.cj.jdbc.Driver, mysql, useSsl=false, a=b, true",
      "false, tomcat, MARIADB, org.mariadb.jdbc.Driver, mariadb, a=b, sslMode=trust, true",
      "false, tomcat, MARIADB, org.mariadb.jdbc.Driver, mariadb, sslMode=disable, sslMode=trust, false",
      "false, hikari, MARIADB, org.mariadb.jdbc.Driver, mariadb, sslMode=disable, useSsl=true;trustServerCertificate=true, true",
      "false, hikari, MARIADB, org.mariadb.jdbc.Driver, mysql, permitMysqlScheme&sslMode=trust, sslMode=disable, true",
      "false, hikari, MYSQL, com.p6spy.engine.spy.P6SpyDriver, p6spy:mysql, useSSL=false, sslMode=REQUIRED, true",
      "false, tomcat, MARIADB, dev.outrider.embedded.WrappingDriver, otel:mariadb, a=b, sslMode=trust, true",
      "true, hikari, MARIADB, dev.outrider.embedded.WrappingDriver, aws-wrapper:mariadb, sslMode=trust&wrapperPlugins=failover, a=b, true"})
  void usesTlsAsTheMysqlDriversDo(boolean always, String kind, Server server, String driver, String scheme, String parameters, String properties,
      boolean tls) throws Exception {
    onlyInFullRunUnless(always);
    var db = database(server);
    DataSource pool = pool(kind, driver, url(db).replaceFirst(":\\w+", ":" + scheme) + "?" + parameters, properties);
    assertThat(new JdbcTemplate(pool).queryForMap("show session status like 'Ssl_cipher'").get("Value").equals("")).isEqualTo(!tls);
    if (server == Server.MARIADB && tls) {
      db.jdbc().execute("alter user " + user + " require ssl");
    }
    working(pool).run(context -> {
      deliver(context);
      assertThat(context.getBean(EmbeddedOutrider.class).configuration().toLowerCase().contains("ssl-mode=disable")).isEqualTo(!tls);
      if (server == Server.MYSQL) {
        assertThat(db.jdbc().queryForList("select connection_type from performance_schema.threads where processlist_user = ?", String.class, user))
            .hasSizeGreaterThan(2).containsOnly(tls ? "SSL/TLS" : "TCP/IP");
      }
    });
    assertThat(log).doesNotContain("cannot co", "TLS", PASSWORD);
  }

  @Test
  @EnabledIfEnvironmentVariable(named = FULL, matches = ".+")
  void usesTlsAsThePostgresDriverDoes() throws Exception {
    var server = closing(new OwnPostgres(null));
    server.jdbc().execute("create user " + user + " superuser");
    record Case(String parameters, String properties, boolean tls) {}

    for (String kind : List.of("hikari", "tomcat")) {
      for (var c : List.of(new Case("sslmode=require", "sslmode=disable", true), new Case("sslmode=disable", "sslmode=require", false),
          new Case("sslMode=disable", "sslmode=verify-full;sslrootcert=" + server.directory.resolve("data/server.crt"), true))) {
        server.jdbc().queryForList("select pg_terminate_backend(pid, 60000) from pg_stat_activity where usename = ?", user);
        working(pool(kind, "org.postgresql.Driver", server.url() + "?" + c.parameters, c.properties)).run(context -> {
          deliver(context);
          assertThat(server.jdbc().queryForList("select ssl from pg_stat_ssl join pg_stat_activity using (pid) where usename = ?", Boolean.class, user))
              .hasSizeGreaterThan(2).containsOnly(c.tls);
          assertThat(context.getBean(EmbeddedOutrider.class).configuration().contains("verify-full")).isEqualTo(c.properties.contains("verify-full"));
        });
      }
    }
    assertThat(log).doesNotContain("cannot co", "TLS");
  }

  @Test
  void stopsWithoutTheTlsOfAnUnreadableSettingAndWarnsAboutAnExplicitUrl() throws Exception {
    var db = database(Server.MARIADB);
    var real = new DriverManagerDataSource(url(db) + "?sslMode=trust", user, PASSWORD);
    stops(working(new DelegatingDataSource(hikari(url(db))) {
      @Override
      public Connection getConnection() throws SQLException {
        return real.getConnection();
      }
    }), "the application requires TLS, but Outrider would not require it", db.name());

    working(real, "outrider.embedded.url=" + url(db).replace("127.0.0.1", "localhost")).run(ConnectionTest::deliver);
    assertThat(log).contains("outrider.embedded.url has weaker TLS (disabled) than the application (required)").doesNotContain("cannot co", PASSWORD);
  }

  @Test
  void stopsBeforeTheChildCreatesTablesInAnotherSchema() {
    var db = database(Server.POSTGRES);
    stops(working(hikari(url(db) + "?currentSchema=shop&password=" + PASSWORD), "outrider.embedded.url=" + url(db).replace("127.0.0.1", "localhost")),
        "see different tables", "outbox_tasks at 127.0.0.1", "schema shop", "at localhost", "schema public");
    assertThat(db.jdbc().queryForList("select 1 from pg_tables where schemaname = 'public'")).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({"POSTGRES", "MYSQL", "MARIADB"})
  @EnabledIfEnvironmentVariable(named = FULL, matches = ".+")
  void stopsOnAnotherDatabaseAndAcceptsAnotherNameAndLogin(Server server) {
    var db = database(server);
    var other = anotherDatabase(server);
    stops(working(hikari(url(db)), "outrider.embedded.url=" + url(other)), "see different tables", db.name(), other.name());
    deliversWithoutWarning(hikari(url(db)), "outrider.embedded.url=" + db.jdbcUrl().replace("127.0.0.1", "localhost"));
    deliversWithoutWarning(hikari(url(db)), "outrider.schema=" + (server == Server.POSTGRES ? "other" : other.name()));
  }

  @Test
  @EnabledIfEnvironmentVariable(named = FULL, matches = ".+")
  void acceptsStandbysButNotAnotherServer() throws Exception {
    var primary = closing(new OwnPostgres(null));
    primary.jdbc().execute("create user " + user + " superuser");
    deliversWithoutWarning(hikari(primary.url()));
    var standby = closing(new OwnPostgres(primary));
    deliversWithoutWarning(hikari(standby.url().replace("/postgres", ",localhost:" + primary.port + "/postgres?targetServerType=primary")));
    var writing = new Router(() -> TransactionSynchronizationManager.isActualTransactionActive() ? "primary" : "standby",
        Map.of("primary", hikari(primary.url()), "standby", hikari(standby.url())));
    deliversWithoutWarning(new LazyConnectionDataSourceProxy(writing), "outrider.embedded.url=" + primary.url(), "outrider.migrations.enabled=false");

    var unrelated = closing(new OwnPostgres(null));
    stops(working(hikari(primary.url()), "outrider.embedded.url=" + unrelated.url() + "?user=postgres"),
        "see different tables", ":" + primary.port, ":" + unrelated.port);
  }

  @Test
  void passesTheSchemaOfARoleThroughPgBouncer() {
    var db = database(Server.POSTGRES);
    db.jdbc().execute("alter role " + user + " set search_path = shop");
    deliversWithoutWarning(hikari(pooled(db)));
    if (System.getenv(FULL) != null) {
      deliversWithoutWarning(hikari(pooled(db)), "outrider.embedded.username=postgres");
    }
    assertThat(db.jdbc().queryForList("select 1 from pg_tables where schemaname = 'public'")).isEmpty();
  }

  @Test
  @EnabledIfEnvironmentVariable(named = FULL, matches = ".+")
  void findsAnAdoptedTableOrStops() throws Exception {
    var db = database(Server.POSTGRES);
    var pool = hikari(url(db) + "?currentSchema=shop");
    for (String schema : List.of("shop", "other")) {
      new JdbcTemplate(pool).execute("create table " + schema + ".jobs (id bigserial primary key, site text not null,"
          + " status text not null default 'PENDING', attempts int not null default 0, attempted_at timestamptz)");
    }
    String mapping = """
        sources:
          - name: jobs
            postgres: {dsn: {env: OUTRIDER_DB}}
            table: {name: %s, aggregate_id: site, no_payload: true, attempts: attempts, claimed_at: attempted_at,
                    status: {pending: PENDING, publishing: PROCESSING, published: COMPLETED, failed: FAILED}}
        """;
    Path file = directory.resolve("outrider.yaml");
    var application = application(pool, "outrider.embedded.file=" + file, "outrider.migrations.sets=ops").withBean(EmbeddedTest.OwnTable.class);
    Files.writeString(file, mapping.formatted("jobs"));
    stops(application.withPropertyValues("outrider.embedded.url=" + url(db) + "?currentSchema=other"), "jobs at", "schema shop", "schema other");
    for (var c : Map.of("jobs", pooled(db) + "&currentSchema=shop", "shop.jobs", url(db)).entrySet()) {
      Files.writeString(file, mapping.formatted(c.getKey()));
      db.jdbc().update("insert into shop.jobs (site) values (?)", c.getKey());
      application.withPropertyValues("outrider.embedded.url=" + c.getValue())
          .run(context -> until(() -> context.getBean(EmbeddedTest.OwnTable.class).done.contains(c.getKey())));
    }
    assertThat(log).doesNotContain("cannot co");
  }

  @Test
  @EnabledIfEnvironmentVariable(named = FULL, matches = ".+")
  void findsTheAddressAndLoginOfAContainer() {
    var db = database(Server.MYSQL);
    WrappingDriver.container = url(db);
    var pool = hikari("jdbc:tc:mysql:8.4:///shop?TC_DAEMON=true&user=" + user + "&password=" + PASSWORD);
    pool.setDriverClassName(WrappingDriver.class.getName());
    pool.setUsername("ignored");
    deliversWithoutWarning(pool);
  }

  static class Router extends AbstractRoutingDataSource {
    private final Supplier<String> key;

    Router(Supplier<String> key, Map<Object, Object> targets) {
      this.key = key;
      setTargetDataSources(targets);
      afterPropertiesSet();
    }

    @Override
    protected Object determineCurrentLookupKey() {
      return key.get();
    }
  }

  @ParameterizedTest
  @CsvSource({"true, POSTGRES", "false, MYSQL"})
  void warnsOnceAboutATenantThatNoRelayReads(boolean always, Server server) {
    onlyInFullRunUnless(always);
    var db = database(server);
    var other = anotherDatabase(server);
    other.migrate("--set", "tasks");
    var tenant = ThreadLocal.withInitial(() -> "first");
    working(new Router(tenant::get, Map.of("first", hikari(url(db)), "alias", hikari(url(db).replace("127.0.0.1", "localhost")),
        "second", other.dataSource()))).run(context -> {
          for (String name : List.of("first", "alias")) {
            tenant.set(name);
            deliver(context);
          }
          tenant.set("second");
          write(context, "one");
          until(() -> log.getAll().contains(UNREAD));
          write(context, "two");
          tenant.set("first");
          deliver(context);
        });
    assertThat(log).containsOnlyOnce(UNREAD).contains(other.name()).doesNotContain(db.name(), PASSWORD);
  }

  @Test
  @EnabledIfEnvironmentVariable(named = FULL, matches = ".+")
  void acceptsATenantThatHasASourceInTheFile() throws Exception {
    var db = database(Server.POSTGRES);
    var other = anotherDatabase(Server.POSTGRES);
    Path file = Files.writeString(directory.resolve("outrider.yaml"), """
        sources:
          - {name: first}
          - {name: second, postgres: {dsn: "%s"}}
        workers:
          - {name: first, source: first, types: [{name: Quick}]}
          - {name: second, source: second, types: [{name: Quick}]}
        """.formatted(other.dsn()));
    var tenant = ThreadLocal.withInitial(() -> "first");
    working(new Router(tenant::get, Map.of("first", db.dataSource(), "second", other.dataSource())), "outrider.embedded.file=" + file).run(context -> {
      for (String name : List.of("second", "first", "second")) {
        tenant.set(name);
        deliver(context);
      }
    });
    assertThat(log).doesNotContain(UNREAD, "cannot co");
  }

  @Test
  void reportsARouteOnceAndWithoutAStatement() {
    var db = TestDatabase.shared(Server.MYSQL);
    var router = new Router(() -> "only", Map.of("only", db.dataSource()));
    var database = new Database(router, null);
    var writes = new CopyOnWriteArrayList<Routes.Write>();
    database.watchRoutes(writes::add);
    Supplier<Integer> statements = () -> new JdbcTemplate(router).queryForObject("show session status like 'Questions'", (row, n) -> row.getInt(2));
    new TransactionTemplate(new JdbcTransactionManager(router)).executeWithoutResult(status -> {
      status.setRollbackOnly();
      Runnable insert = () -> database.update(Table.TASKS, "insert into outbox_tasks (task_type) values ('Quick')");
      int before = statements.get();
      new JdbcTemplate(router).update("insert into outbox_tasks (task_type) values (?)", "Quick");
      int plain = statements.get() - before;
      for (int i = 0; i < 2; i++) {
        before = statements.get();
        insert.run();
        assertThat(statements.get() - before).isEqualTo(plain);
      }
    });
    assertThat(writes).extracting(Routes.Write::target).containsExactly(db.dataSource());
  }

  @Test
  @EnabledIfEnvironmentVariable(named = FULL, matches = ".+")
  void followsARenewedKeyStore() throws Exception {
    var db = database(Server.MARIADB);
    Path store = directory.resolve("client.p12");
    renewKeyStore(db, store, "client");
    var application = new DriverManagerDataSource(url(db) + "?sslMode=trust&keyStorePassword=changeit&keyStore=" + store, user, PASSWORD);
    working(application).run(context -> {
      final ProcessHandle child = children().get(0);
      renewKeyStore(db, store, "server");
      db.jdbc().execute("kill user " + user);
      db.jdbc().update("insert into outbox_tasks (task_type, unique_key) values ('Quick', 'renewed')");
      until(() -> context.getBean(Work.class).done.contains("renewed"));
      assertThat(children()).containsExactly(child);
    });
  }

  /** Makes the server refuse the previous certificate. */
  private void renewKeyStore(TestDatabase db, Path file, String name) throws Exception {
    Path certificates = Path.of(TestDatabase.environment("OUTRIDER_TEST_MYSQL_CERTS"));
    var store = KeyStore.getInstance("PKCS12");
    store.load(null, null);
    store.setKeyEntry(name, PemContent.load(certificates.resolve(name + "-key.pem")).getPrivateKey(), "changeit".toCharArray(),
        PemContent.load(certificates.resolve(name + ".pem")).getCertificates().toArray(Certificate[]::new));
    try (var out = Files.newOutputStream(file)) {
      store.store(out, "changeit".toCharArray());
    }
    db.jdbc().execute("alter user " + user + " require subject '/CN=outrider-test-" + name + "'");
  }

  @Test
  @EnabledIfEnvironmentVariable(named = FULL, matches = ".+")
  void followsRenewedPostgresCertificateFiles() throws Exception {
    var server = closing(new OwnPostgres(null));
    server.jdbc().execute("create user certified superuser");
    String renew = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=certified -keyout client.key -out client.crt"
        + " && openssl pkcs8 -topk8 -nocrypt -outform DER -in client.key -out client.pk8 && cp client.crt data/clients.crt && pg_ctl -D data -l log -w restart";
    server.run(renew);
    var application = new DriverManagerDataSource(
        server.url() + "?user=certified&sslmode=require&sslcert=%1$s/client.crt&sslkey=%1$s/client.pk8".formatted(server.directory));
    working(application).run(context -> {
      final ProcessHandle child = children().get(0);
      server.run(renew);
      deliver(context);
      assertThat(children()).containsExactly(child);
    });
  }
}
