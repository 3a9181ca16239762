package dev.outrider.autoconfigure;

import dev.outrider.PayloadCodec;
import dev.outrider.embedded.Binary;
import dev.outrider.embedded.ChildSettings;
import dev.outrider.embedded.EmbeddedOutrider;
import dev.outrider.jdbc.Database;
import dev.outrider.task.Channel;
import dev.outrider.task.OutboxListeners;
import dev.outrider.task.TaskHandlers;
import dev.outrider.task.TaskListener;
import io.micrometer.observation.ObservationRegistry;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Path;
import java.util.Objects;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Conditional;
import org.springframework.core.env.Environment;

/** Configures the child process, or else the listener that a separate worker calls. */
@AutoConfiguration(after = OutriderAutoConfiguration.class)
@EnableConfigurationProperties({OutriderEmbeddedProperties.class, OutriderTaskProperties.class})
public class OutriderEmbeddedAutoConfiguration {
  /** A bean of this name marks the context of a test, in which nothing starts by default. */
  public static final String TEST_MARKER = "outriderTestContext";

  /**
   * Refuses a native image before other beans fail for lack of their resources. AOT processing
   * cannot refuse it, because the same output also runs on a JVM.
   */
  @Bean
  @Conditional(EmbeddedCondition.class)
  static BeanFactoryPostProcessor outriderNativeImageCheck(Environment environment) {
    return beans -> {
      if ("runtime".equals(environment.getProperty("org.graalvm.nativeimage.imagecode"))) {
        throw new IllegalStateException("Outrider's embedded mode does not support a GraalVM"
            + " native image; run the application on a JVM, with or without Spring AOT");
      }
    };
  }

  /** Only the child process cleans the inbox, and the plain starter has none. */
  @Bean
  static BeanFactoryPostProcessor outriderInboxRetentionCheck(Environment environment) {
    return beans -> {
      if (environment.containsProperty("outrider.retention.inbox")
          && !EmbeddedCondition.isAvailable(environment)) {
        LogFactory.getLog(OutriderEmbeddedAutoConfiguration.class).warn(
            "outrider.retention.inbox has no effect without the dependency"
            + " outrider-spring-boot-embedded; add it, or set retention.inbox in a relay's file");
      }
    };
  }

  @Bean
  @Conditional(EmbeddedCondition.ListenInstead.class)
  TaskListener outriderTaskListener(
      TaskHandlers handlers, OutriderTaskProperties tasks, ApplicationContext context,
      ObjectProvider<ObservationRegistry> observations) {
    var options = new TaskListener.Options(address(tasks), tasks.getSecrets(),
        tasks.getMaxBody().toBytes(), !context.containsBean(TEST_MARKER));
    return new TaskListener(
        handlers, options, observations.getIfUnique(() -> ObservationRegistry.NOOP),
        Objects.requireNonNullElse(tasks.getShutdownWait(), TaskListener.DEFAULT_SHUTDOWN_WAIT));
  }

  @Bean
  @Conditional(EmbeddedCondition.ListenInstead.class)
  TaskShutdown outriderTaskShutdown(ApplicationContext context, TaskListener listener) {
    return new TaskShutdown(
        context, () -> new Thread(listener::stop, "outrider-task-shutdown").start());
  }

  private static InetSocketAddress address(OutriderTaskProperties tasks) {
    if (!tasks.getListen().matches("[\\w.\\[\\]:-]*:\\d{1,5}") || tasks.getSecrets().isEmpty()) {
      throw new IllegalStateException("outrider.tasks.listen must be HOST:PORT, such as"
          + " 0.0.0.0:8081, and requires outrider.tasks.secrets");
    }
    URI uri = URI.create("//" + tasks.getListen().replaceFirst("^:", "0.0.0.0:"));
    return new InetSocketAddress(uri.getHost(), uri.getPort());
  }

  @Bean
  @Conditional(EmbeddedCondition.class)
  Channel outriderChannel(
      TaskHandlers handlers, OutboxListeners listeners, PayloadCodec codec,
      OutriderTaskProperties tasks, ObjectProvider<ObservationRegistry> observations) {
    return new Channel(handlers, listeners, codec, tasks.getMaxBody().toBytes(),
        observations.getIfUnique(() -> ObservationRegistry.NOOP));
  }

  @Bean
  @Conditional(EmbeddedCondition.class)
  EmbeddedOutrider outriderEmbedded(
      ApplicationContext context, OutriderEmbeddedProperties embedded, Channel channel,
      ObjectProvider<Database> database) {
    Path named = embedded.getBinary() == null ? null : Path.of(embedded.getBinary());
    return new EmbeddedOutrider(
        new Binary(named, Path.of(embedded.getDirectory())),
        new ChildSettings(context, embedded, channel, database::getObject),
        embedded.getStartTimeout(),
        !context.containsBean(TEST_MARKER) || ChildInTests.starts(context, embedded, database));
  }

  @Bean
  @Conditional(EmbeddedCondition.class)
  TaskShutdown outriderEmbeddedTaskShutdown(ApplicationContext context, EmbeddedOutrider outrider) {
    return new TaskShutdown(context, outrider::stopTasks);
  }
}
