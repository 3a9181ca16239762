package example.modulith;

import java.util.concurrent.CompletableFuture;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingClass;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.modulith.events.EventExternalizationConfiguration;
import org.springframework.modulith.events.support.DelegatingEventExternalizer;

/** The bean of docs/reference/libraries.md, for the build without Modulith's Kafka module. */
@Configuration
@ConditionalOnMissingClass(
    "org.springframework.modulith.events.kafka.KafkaEventExternalizerConfiguration")
class RelayConfiguration {
  @Bean
  DelegatingEventExternalizer externalizer(EventExternalizationConfiguration configuration) {
    return new DelegatingEventExternalizer(configuration,
        (target, event) ->
            CompletableFuture.failedFuture(new IllegalStateException("left to the relay")));
  }
}
