package dev.outrider.autoconfigure;

import dev.outrider.Event;
import dev.outrider.Limits;
import dev.outrider.Outbox;
import dev.outrider.PayloadCodec;
import dev.outrider.Task;
import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.JdbcOutbox;
import dev.outrider.json.PayloadCodecs;
import dev.outrider.task.OutboxListeners;
import dev.outrider.task.TaskHandlers;
import javax.sql.DataSource;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.annotation.Bean;

/** Configures the outbox on the application's primary data source. */
@AutoConfiguration(
    afterName = {
      "org.springframework.boot.autoconfigure.jdbc.DataSourceAutoConfiguration",
      "org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration"
    })
@EnableConfigurationProperties(OutriderProperties.class)
public class OutriderAutoConfiguration {
  @Bean
  @ConditionalOnMissingBean
  PayloadCodec outriderPayloadCodec(BeanFactory beans, OutriderProperties properties) {
    return PayloadCodecs.of(beans, properties.getJacksonVersion());
  }

  /** Exists without an outbox, so that an annotated event then fails. */
  @Bean
  @ConditionalOnMissingBean
  static OutboxEventListener outriderOutboxEventListener(
      ObjectProvider<Outbox> outbox, ObjectProvider<OutboxListeners> listeners) {
    return new OutboxEventListener(outbox, listeners.getIfAvailable());
  }

  @Bean
  static TransactionGuardPostProcessor outriderTransactionGuardPostProcessor() {
    return new TransactionGuardPostProcessor();
  }

  @Bean
  @ConditionalOnMissingBean
  @ConditionalOnSingleCandidate(DataSource.class)
  Database outriderDatabase(DataSource dataSource, OutriderProperties properties) {
    return new Database(dataSource, properties.getSchema());
  }

  @Bean
  @ConditionalOnMissingBean
  @ConditionalOnBean(Database.class)
  Outbox outriderOutbox(
      Database database, PayloadCodec codec, OutriderProperties properties, BeanFactory beans) {
    OutriderProperties.Limits given = properties.getLimits();
    var limits =
        new Limits(given.getMaxPayload().toBytes(), given.getMaxKey(), given.getMaxType(),
            given.getMaxHeaders(), given.getMaxHeaderBytes().toBytes());
    var options =
        new JdbcOutbox.Options(limits, properties.getPayloadColumn(), properties.isFlushJpa());
    TaskHandlers handlers = beans.getBeanProvider(TaskHandlers.class).getIfAvailable();
    OutboxListeners listeners = beans.getBeanProvider(OutboxListeners.class).getIfAvailable();
    return new JdbcOutbox(database, codec, options, new CurrentTrace(beans), (message, body) -> {
      if (message instanceof Task task && handlers != null) {
        handlers.check(task, body);
      } else if (message instanceof Event event && listeners != null) {
        listeners.check(event, body, codec);
      }
    });
  }
}
