package dev.outrider.test;

import dev.outrider.PayloadCodec;
import dev.outrider.jdbc.Database;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.context.annotation.Bean;

/** Imported only by {@link AutoConfigureOutbox}. */
@AutoConfiguration
public class OutboxTestAutoConfiguration {
  @Bean
  @ConditionalOnMissingBean
  RecordedMessages outriderRecordedMessages(Database database, PayloadCodec codec) {
    return new DatabaseMessages(database, codec);
  }
}
