package dev.outrider.tenants;

import com.zaxxer.hikari.HikariDataSource;
import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.task.TaskHandler;
import java.util.List;
import javax.sql.DataSource;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.Primary;
import org.springframework.transaction.annotation.Transactional;

/** The application of docs/guides/tenants.md, whose code blocks must match this package. */
@EnableAutoConfiguration
@Import({Orders.class, TenantAspect.class, TenantApplication.Digests.class})
class TenantApplication {
  @Bean
  @ConfigurationProperties("app.pool")
  HikariDataSource pool() {
    return new HikariDataSource();
  }

  @Bean
  @Primary
  DataSource dataSource(HikariDataSource pool, @Value("${app.tenants}") List<String> tenants) {
    return new TenantDataSource(pool, tenants);
  }

  static class Digests {
    private final Outbox outbox;
    private final List<String> tenants;

    Digests(Outbox outbox, @Value("${app.tenants}") List<String> tenants) {
      this.outbox = outbox;
      this.tenants = tenants;
    }

    @TaskHandler(value = "StartDigests", cron = "0 3 * * *", zone = "UTC")
    @Transactional
    void startDigests() {
      for (String tenant : tenants) {
        outbox.enqueue(Task.of("SendDigest", "{}").header("tenant", tenant));
      }
    }
  }
}
