package dev.outrider.actuate;

import dev.outrider.autoconfigure.OutriderAutoConfiguration;
import dev.outrider.autoconfigure.OutriderProperties;
import dev.outrider.jdbc.Database;
import io.micrometer.core.instrument.binder.MeterBinder;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnExpression;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** Configures the health indicator and the gauges. */
@AutoConfiguration(after = OutriderAutoConfiguration.class)
@ConditionalOnBean(Database.class)
@EnableConfigurationProperties(OutriderHealthProperties.class)
public class OutriderActuatorAutoConfiguration {
  private static final int QUERY_TIMEOUT_SECONDS = 5;

  /** The two versions of Spring Boot have this condition in different packages. */
  private static final String HEALTH_ENABLED =
      "${management.health.outrider.enabled:${management.health.defaults.enabled:true}}";

  @Bean
  StatusCache outriderStatusCache(Database database) {
    return new StatusCache(() -> StatusReader.read(database, QUERY_TIMEOUT_SECONDS),
        () -> System.nanoTime() / 1_000_000);
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(MeterBinder.class)
  static class Micrometer {
    @Bean
    MeterBinder outriderGauges(StatusCache cache, ObjectProvider<OutriderProperties> properties) {
      return new Gauges(
          cache, properties.getIfAvailable(OutriderProperties::new).getMigrations().getSets());
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(org.springframework.boot.actuate.health.HealthIndicator.class)
  @ConditionalOnExpression(HEALTH_ENABLED)
  static class Boot3 {
    @Bean
    org.springframework.boot.actuate.health.HealthIndicator outriderHealthIndicator(
        StatusCache cache, OutriderHealthProperties properties) {
      return () -> {
        var report = HealthReport.of(cache.tables(), properties.maxAge());
        return org.springframework.boot.actuate.health.Health.status(report.status())
            .withDetails(report.details()).build();
      };
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(HealthIndicator.class)
  @ConditionalOnExpression(HEALTH_ENABLED)
  static class Boot4 {
    @Bean
    HealthIndicator outriderHealthIndicator(
        StatusCache cache, OutriderHealthProperties properties) {
      return () -> {
        var report = HealthReport.of(cache.tables(), properties.maxAge());
        return Health.status(report.status()).withDetails(report.details()).build();
      };
    }
  }
}
