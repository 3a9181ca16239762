package example.billing;

import dev.outrider.inbox.Idempotent;
import org.aopalliance.intercept.MethodInterceptor;
import org.slf4j.LoggerFactory;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.amqp.rabbit.config.ContainerCustomizer;
import org.springframework.amqp.rabbit.listener.SimpleMessageListenerContainer;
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
  void bill(String message) {
    invoices.add(message);
  }

  @Bean
  static ContainerCustomizer<SimpleMessageListenerContainer> retryInPlace() {
    return container -> container.setAdviceChain((MethodInterceptor) listener -> {
      while (true) {
        try {
          return listener.proceed();
        } catch (RuntimeException e) {
          if (!container.isRunning()) {
            throw e;
          }
          LoggerFactory.getLogger("billing").warn("The listener failed; retrying", e);
          Thread.sleep(1000);
        }
      }
    });
  }
}
