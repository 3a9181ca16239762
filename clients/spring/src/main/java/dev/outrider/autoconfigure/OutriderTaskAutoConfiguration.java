package dev.outrider.autoconfigure;

import dev.outrider.OutboxListener;
import dev.outrider.PayloadCodec;
import dev.outrider.embedded.EmbeddedOutrider;
import dev.outrider.task.LateBeanCheck;
import dev.outrider.task.OutboxListeners;
import dev.outrider.task.TaskEndpoint;
import dev.outrider.task.TaskHandlers;
import dev.outrider.task.TaskListener;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.Ordered;
import org.springframework.core.env.Environment;

/** Finds the task handlers and listeners, and serves tasks in a servlet application. */
@AutoConfiguration(after = OutriderEmbeddedAutoConfiguration.class)
@EnableConfigurationProperties(OutriderTaskProperties.class)
public class OutriderTaskAutoConfiguration {
  @Bean
  @ConditionalOnMissingBean
  TaskHandlers outriderTaskHandlers(ConfigurableListableBeanFactory beans, PayloadCodec codec) {
    return new TaskHandlers(beans, codec);
  }

  @Bean
  static OutboxListeners outriderOutboxListeners(ConfigurableListableBeanFactory beans) {
    return new OutboxListeners(beans);
  }

  @Bean
  static LateBeanCheck outriderLateBeanCheck(ConfigurableListableBeanFactory beans) {
    return new LateBeanCheck(beans);
  }

  /** Without a child, nothing calls the listeners, and retention does not keep their events. */
  @Bean
  @ConditionalOnMissingBean(EmbeddedOutrider.class)
  SmartInitializingSingleton outriderUnservedListenersCheck(
      OutboxListeners listeners, ApplicationContext context) {
    return () -> {
      if (listeners.names().isEmpty()) {
        return;
      }
      String problem = "The listeners " + listeners.names()
          + " receive nothing in this instance, because they need embedded mode";
      if (!EmbeddedCondition.isTurnedOff(context.getEnvironment())
          && !context.containsBean(OutriderEmbeddedAutoConfiguration.TEST_MARKER)) {
        throw new IllegalStateException(problem + "; add the dependency"
            + " outrider-spring-boot-embedded, or if other instances run the listeners, set"
            + " outrider.embedded.enabled=false");
      }
      LogFactory.getLog(OutboxListener.class).warn(problem);
    };
  }

  @Bean
  @ConditionalOnMissingBean(
      value = {TaskListener.class, EmbeddedOutrider.class}, name = "outriderTaskEndpoint")
  SmartInitializingSingleton outriderUnservedTasksWarning(TaskHandlers handlers) {
    return () -> {
      if (!handlers.types().isEmpty()) {
        LogFactory.getLog(TaskHandlers.class).warn("The task types " + handlers.types()
            + " have no endpoint; use Spring MVC or embedded mode, or set outrider.tasks.listen");
      }
    };
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
  @ConditionalOnMissingBean({TaskListener.class, EmbeddedOutrider.class})
  static class Endpoint {
    /** After the filter that continues the trace, and before form parsing and Spring Security. */
    private static final int FILTER_ORDER = Ordered.HIGHEST_PRECEDENCE + 10;

    @Bean
    TaskEndpoint outriderTaskEndpoint(
        TaskHandlers handlers, OutriderTaskProperties properties, Environment environment) {
      // A container runs filters only for the paths of a servlet.
      String servlet = environment.getProperty("spring.mvc.servlet.path", "").replaceAll("/$", "");
      return new TaskEndpoint(
          handlers,
          servlet + properties.getPath(),
          properties.getSecrets(),
          properties.getMaxBody().toBytes());
    }

    @Bean
    FilterRegistrationBean<TaskEndpoint> outriderTaskEndpointRegistration(TaskEndpoint endpoint) {
      var registration = new FilterRegistrationBean<>(endpoint);
      registration.addUrlPatterns(endpoint.path());
      registration.setOrder(FILTER_ORDER);
      return registration;
    }
  }
}
