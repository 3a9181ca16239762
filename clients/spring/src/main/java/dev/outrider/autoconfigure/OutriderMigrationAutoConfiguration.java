package dev.outrider.autoconfigure;

import dev.outrider.jdbc.Database;
import dev.outrider.migration.FlywayCallback;
import dev.outrider.migration.FlywayHistoryInitializer;
import dev.outrider.migration.Migrations;
import javax.sql.DataSource;
import org.flywaydb.core.api.callback.Callback;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.Environment;

/** Configures the bundled migrations, and their cooperation with the application's Flyway. */
@AutoConfiguration(after = OutriderAutoConfiguration.class)
public class OutriderMigrationAutoConfiguration {
  private static final String ENABLED = "outrider.migrations.enabled";

  @Bean
  @ConditionalOnProperty(ENABLED)
  Migrations outriderMigrations(
      Database database, OutriderProperties properties, Environment environment) {
    var settings = properties.getMigrations();
    return new Migrations(
        database, settings.getSets(), properties.getPayloadColumn(), settings.getVersions(),
        EmbeddedCondition.isAvailable(environment));
  }

  /** Covers an application without Flyway, or one whose Flyway manages another database. */
  @Bean
  @ConditionalOnProperty(ENABLED)
  SmartInitializingSingleton outriderMigrationRunner(Migrations migrations) {
    return migrations::ensureApplied;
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
