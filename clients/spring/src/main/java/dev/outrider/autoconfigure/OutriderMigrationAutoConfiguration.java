package dev.outrider.autoconfigure;

import dev.outrider.embedded.EmbeddedOutrider;
import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.Dialect;
import dev.outrider.migration.FlywayCallback;
import dev.outrider.migration.FlywayHistoryInitializer;
import dev.outrider.migration.Migrations;
import java.util.List;
import javax.sql.DataSource;
import org.flywaydb.core.api.callback.Callback;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.jdbc.core.ConnectionCallback;
import org.springframework.jdbc.core.JdbcTemplate;

/** Configures the bundled migrations, and their cooperation with the application's Flyway. */
@AutoConfiguration(after = OutriderAutoConfiguration.class)
public class OutriderMigrationAutoConfiguration {
  private static final String ENABLED = "outrider.migrations.enabled";

  @Bean
  @ConditionalOnProperty(ENABLED)
  Migrations outriderMigrations(
      Database database, OutriderProperties properties, ApplicationContext context) {
    var settings = properties.getMigrations();
    // The application's other tests keep working on a database such as H2.
    boolean skip = context.containsBean(OutriderEmbeddedAutoConfiguration.TEST_MARKER)
        && Boolean.FALSE.equals(new JdbcTemplate(database.dataSource())
            .execute((ConnectionCallback<Boolean>) Dialect::supports));
    return new Migrations(
        database, skip ? List.of() : settings.getSets(), properties.getPayloadColumn(),
        settings.getVersions());
  }

  /** Covers an application without Flyway, or one whose Flyway manages another database. */
  @Bean
  @ConditionalOnProperty(ENABLED)
  SmartInitializingSingleton outriderMigrationRunner(
      Migrations migrations, ObjectProvider<EmbeddedOutrider> embedded) {
    return () -> {
      // Embedded mode waits for an unreachable database, and migrates afterward.
      if (embedded.stream().noneMatch(EmbeddedOutrider::isAutoStartup)
          || migrations.tryToLocate()) {
        migrations.ensureApplied();
      }
    };
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.flywaydb.core.Flyway")
  static class WithFlyway {
    @Bean
    static FlywayHistoryInitializer outriderFlywayHistoryInitializer() {
      return new FlywayHistoryInitializer();
    }

    /** Spring Boot's Flyway manages the primary data source, which may not be Outrider's. */
    @Bean
    @ConditionalOnProperty(ENABLED)
    @Nullable Callback outriderFlywayCallback(
        Migrations migrations, Database database, ObjectProvider<DataSource> dataSources) {
      boolean primary = dataSources.getIfUnique() == database.dataSource();
      return primary ? FlywayCallback.of(migrations) : null;
    }
  }
}
