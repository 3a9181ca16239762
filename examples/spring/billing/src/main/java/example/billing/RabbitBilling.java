package example.billing;

import dev.outrider.inbox.Idempotent;
import java.io.IOException;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.amqp.rabbit.retry.ImmediateRequeueMessageRecoverer;
import org.springframework.amqp.rabbit.retry.MessageRecoverer;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Profile;
import org.springframework.stereotype.Component;

@Profile("rabbitmq")
@Component
class RabbitBilling {
  private final Invoices invoices;

  RabbitBilling(Invoices invoices) {
    this.invoices = invoices;
  }

  @RabbitListener(queues = "${billing.queue:billing}")
  @Idempotent("billing")
  void bill(String message) throws IOException {
    invoices.add(message);
  }

  @Bean
  static MessageRecoverer requeueAfterRetries() {
    return new ImmediateRequeueMessageRecoverer();
  }
}
