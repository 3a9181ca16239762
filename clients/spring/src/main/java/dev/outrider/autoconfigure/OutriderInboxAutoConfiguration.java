package dev.outrider.autoconfigure;

import dev.outrider.PayloadCodec;
import dev.outrider.embedded.EmbeddedOutrider;
import dev.outrider.inbox.IdempotentPostProcessor;
import dev.outrider.inbox.Inbox;
import dev.outrider.inbox.InboxMetrics;
import dev.outrider.inbox.InboxStartup;
import dev.outrider.inbox.InboxTableCheck;
import dev.outrider.inbox.KafkaListenerSupport;
import dev.outrider.inbox.ListenerCheck;
import dev.outrider.inbox.RabbitListenerSupport;
import dev.outrider.jdbc.Database;
import io.micrometer.core.instrument.binder.MeterBinder;
import org.springframework.amqp.rabbit.listener.RabbitListenerEndpointRegistry;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.sql.init.dependency.DependsOnDatabaseInitialization;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.kafka.config.KafkaListenerEndpointRegistry;
import org.springframework.messaging.handler.HandlerMethod;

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

  @Bean
  InboxStartup outriderInboxStartup(BeanFactory beans) {
    return new InboxStartup(beans, EmbeddedOutrider.PHASE);
  }

  /** With lazy initialization, nothing else may have run Flyway, Liquibase or schema.sql yet. */
  @Bean
  @DependsOnDatabaseInitialization
  InboxTableCheck outriderInboxTableCheck(ObjectProvider<Inbox> inbox) {
    return new InboxTableCheck(inbox::getObject);
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(HandlerMethod.class)
  static class Checks {
    @Bean
    ListenerCheck outriderListenerCheck(BeanFactory beans) {
      return new ListenerCheck(beans);
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(MeterBinder.class)
  static class Micrometer {
    @Bean
    MeterBinder outriderInboxMetrics(ObjectProvider<Inbox> inbox) {
      return registry -> inbox.ifUnique(found -> new InboxMetrics(found).bindTo(registry));
    }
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
