package example.billing;

import dev.outrider.inbox.Idempotent;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Profile;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.stereotype.Component;
import org.springframework.util.backoff.FixedBackOff;

@Profile("kafka")
@Component
class KafkaBilling {
  private final Invoices invoices;

  KafkaBilling(Invoices invoices) {
    this.invoices = invoices;
  }

  @KafkaListener(topics = "order-events", groupId = "billing")
  @Idempotent("billing")
  void bill(String message) {
    invoices.add(message);
  }

  @Bean
  static DefaultErrorHandler retryWithoutLimit() {
    return new DefaultErrorHandler(new FixedBackOff(1000, FixedBackOff.UNLIMITED_ATTEMPTS));
  }
}
