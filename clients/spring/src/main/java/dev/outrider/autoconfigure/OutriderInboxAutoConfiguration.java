package dev.outrider.autoconfigure;

import dev.outrider.PayloadCodec;
import dev.outrider.inbox.IdempotentPostProcessor;
import dev.outrider.inbox.Inbox;
import dev.outrider.inbox.KafkaListenerSupport;
import dev.outrider.inbox.RabbitListenerSupport;
import dev.outrider.jdbc.Database;
import org.springframework.amqp.rabbit.listener.RabbitListenerEndpointRegistry;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.kafka.config.KafkaListenerEndpointRegistry;

/** Configures the inbox, and its support for Kafka and RabbitMQ listeners. */
@AutoConfiguration(after = OutriderAutoConfiguration.class)
public class OutriderInboxAutoConfiguration {
  @Bean
  @ConditionalOnMissingBean
  @ConditionalOnBean(Database.class)
  Inbox outriderInbox(Database database) {
    return new Inbox(database);
  }

  /** Has no condition, so that an annotated method without an inbox fails at startup. */
  @Bean
  static IdempotentPostProcessor outriderIdempotentPostProcessor(BeanFactory beans) {
    return new IdempotentPostProcessor(beans);
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(KafkaListenerEndpointRegistry.class)
  static class Kafka {
    @Bean
    KafkaListenerSupport outriderKafkaListenerSupport(
        IdempotentPostProcessor methods,
        ObjectProvider<KafkaListenerEndpointRegistry> registries,
        PayloadCodec codec) {
      return new KafkaListenerSupport(methods, registries, codec);
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(RabbitListenerEndpointRegistry.class)
  static class Rabbit {
    @Bean
    RabbitListenerSupport outriderRabbitListenerSupport(
        IdempotentPostProcessor methods,
        ObjectProvider<RabbitListenerEndpointRegistry> registries) {
      return new RabbitListenerSupport(methods, registries);
    }
  }
}
