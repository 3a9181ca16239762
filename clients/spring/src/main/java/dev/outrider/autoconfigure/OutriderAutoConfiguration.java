package dev.outrider.autoconfigure;

import dev.outrider.PayloadCodec;
import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.TransactionGuard;
import dev.outrider.json.PayloadCodecs;
import javax.sql.DataSource;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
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
  PayloadCodec outriderPayloadCodec(BeanFactory beans) {
    return PayloadCodecs.of(beans);
  }

  @Bean
  TransactionGuard outriderTransactionGuard() {
    return new TransactionGuard();
  }

  @Bean
  @ConditionalOnMissingBean
  @ConditionalOnSingleCandidate(DataSource.class)
  Database outriderDatabase(DataSource dataSource, OutriderProperties properties) {
    return new Database(dataSource, properties.getSchema());
  }
}
