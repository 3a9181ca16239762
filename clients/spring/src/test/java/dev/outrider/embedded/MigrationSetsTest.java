package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.actuate.OutriderActuatorAutoConfiguration;
import dev.outrider.embedded.EmbeddedTest.OwnTable;
import io.micrometer.core.instrument.binder.MeterBinder;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.util.ClassUtils;

/** An application on its own table, whose login can only read and write rows. */
class MigrationSetsTest extends Applications {
  @ParameterizedTest
  @EnumSource(names = {"POSTGRES", "MYSQL"})
  void flywaysUserCreatesWhatAnAdoptedTableNeeds(Server server) throws Exception {
    boolean postgres = server == Server.POSTGRES;
    assumeTrue(postgres || System.getenv("OUTRIDER_TEST_FULL") != null, "only the full run has this variant");
    Path file = Files.writeString(directory.resolve("outrider.yaml"), """
        sources:
          - name: jobs
            table: {name: jobs, aggregate_id: site, no_payload: true, attempts: attempts, claimed_at: attempted_at, zone: UTC,
                    status: {pending: NEW, publishing: BUSY, published: OK, failed: GAVE_UP}}
        workers: [{name: tasks}]
        """);
    String user = "u" + UUID.randomUUID().toString().substring(0, 8);
    String boot3 = "org.springframework.boot.autoconfigure.flyway.FlywayAutoConfiguration";
    String flyway = ClassUtils.isPresent(boot3, null) ? boot3 : "org.springframework.boot.flyway.autoconfigure.FlywayAutoConfiguration";
    try (var db = TestDatabase.empty(server)) {
      db.jdbc().execute("create user " + user + (postgres ? " password" : " identified by") + " 'secret'");
      try {
        db.jdbc().execute(postgres
            ? "revoke create on schema public from public; alter default privileges grant select, insert, update, delete on tables to " + user
            : "grant select, insert, update, delete on " + db.name() + ".* to " + user);
        db.jdbc().execute("create table jobs (id bigint primary key, site varchar(20) not null, status varchar(20) not null,"
            + " attempts int not null default 0, attempted_at timestamp(6) null)");
        db.jdbc().update("insert into jobs (id, site, status) values (1, 'new', 'NEW'), (2, 'failed', 'GAVE_UP')");
        String url = db.jdbcUrl().replaceFirst("\\?.*", "");
        String[] owner = db.jdbcUrl().replaceFirst(".*\\?user=", "").split("&password=");
        var application = application(new DriverManagerDataSource(url, user, "secret"), "outrider.embedded.file=" + file,
            "spring.flyway.url=" + url, "spring.flyway.user=" + owner[0], "spring.flyway.password=" + (owner.length > 1 ? owner[1] : ""),
            "spring.flyway.locations=classpath:app-migrations", "spring.flyway.baseline-on-migrate=true")
            .withConfiguration(AutoConfigurations.of(ClassUtils.resolveClassName(flyway, null), OutriderActuatorAutoConfiguration.class))
            .withBean(OwnTable.class);

        application.withPropertyValues("outrider.migrations.enabled=false").run(context ->
            assertThat(context.getStartupFailure()).cause().message()
                .contains("outrider.migrations.enabled=true and outrider.migrations.sets=rows,ops,stream,tasks,inbox (delivery needs only rows,ops)")
                .doesNotContain("grant "));
        application.withPropertyValues("outrider.migrations.sets=ops").run(context ->
            assertThat(context.getStartupFailure()).cause().message()
                .contains("set outrider.migrations.sets=rows,ops\n").doesNotContain("outrider.migrations.enabled", "grant "));
        application.withPropertyValues("outrider.migrations.sets=rows,ops", "spring.flyway.enabled=false").run(context ->
            assertThat(context.getStartupFailure()).message().contains("spring.flyway.user").doesNotContain("remove rows"));

        application.withPropertyValues("outrider.migrations.sets=rows,ops").run(context -> {
          assertThat(context).hasNotFailed();
          until(() -> db.jdbc().queryForList("select 1 from jobs where status = 'OK'").size() == 1);
          until(() -> !db.jdbc().queryForList("select 1 from outbox_samples where tier = 0").isEmpty());
          var registry = new SimpleMeterRegistry();
          context.getBean(MeterBinder.class).bindTo(registry);
          until(() -> registry.find("outrider.table.failed").gauge() != null);
          assertThat(registry.get("outrider.table.failed").gauges()).map(gauge -> gauge.getId().getTag("table") + " " + gauge.value())
              .containsExactly("jobs 1.0");
        });
        assertThat(db.jdbc().queryForList("select table_name from information_schema.tables where table_schema = ?",
            String.class, postgres ? "public" : db.name()))
            .contains("outbox_samples").doesNotContain("outbox_events", "outbox_tasks", "inbox_events");
      } finally {
        db.jdbc().execute((postgres ? "drop owned by " + user + "; " : "") + "drop user " + user);
      }
    }
  }
}
