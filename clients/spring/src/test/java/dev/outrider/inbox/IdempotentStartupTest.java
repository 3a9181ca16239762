package dev.outrider.inbox;

import static org.assertj.core.api.Assertions.assertThat;

import com.rabbitmq.client.Channel;
import dev.outrider.PayloadCodec;
import dev.outrider.autoconfigure.OutriderInboxAutoConfiguration;
import dev.outrider.json.PayloadCodecs;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.support.Acknowledgment;
import org.springframework.messaging.Message;

class IdempotentStartupTest {
  static Stream<Arguments> unprotectedMethods() {
    return Stream.of(
        Arguments.of("batch listener", new Object() {
          @Idempotent("a")
          @KafkaListener
          void on(ConsumerRecords<String, String> batch) {}
        }),
        Arguments.of("batch listener", new Object() {
          @Idempotent("a")
          @RabbitListener
          void on(Message<List<String>> batch) {}
        }),
        Arguments.of("batch listener", new Object() {
          @Idempotent("a")
          @KafkaListener(batch = "true")
          void on(Object batch) {}
        }),
        Arguments.of("acknowledge before the commit", new Object() {
          @Idempotent("a")
          @KafkaListener
          void on(String value, Acknowledgment acknowledgment) {}
        }),
        Arguments.of("acknowledge before the commit", new Object() {
          @Idempotent("a")
          @RabbitListener
          void on(String value, Channel channel) {}
        }),
        Arguments.of("must return void", new Object() {
          @Idempotent("a")
          @KafkaListener
          CompletableFuture<Void> on(String value) {
            return null;
          }
        }),
        Arguments.of("cannot be intercepted", new Object() {
          @Idempotent("a")
          @KafkaListener
          private void on(String value) {}
        }),
        Arguments.of("must be an @OutboxListener, a Kafka listener", new Object() {
          @Idempotent("a")
          void on(String value) {}
        }),
        Arguments.of("is empty", new Object() {
          @Idempotent("")
          @KafkaListener
          void on(String value) {}
        }),
        Arguments.of(Inbox.class.getName(), new Valid()));
  }

  static class Valid {
    @Idempotent("a")
    @KafkaListener
    void on(String value) {}
  }

  @ParameterizedTest(name = "{0}")
  @MethodSource("unprotectedMethods")
  void refusesToStart(String message, Object bean) {
    new ApplicationContextRunner()
        .withBean(PayloadCodec.class, PayloadCodecs::standalone)
        .withConfiguration(AutoConfigurations.of(OutriderInboxAutoConfiguration.class))
        .withBean("listener", Object.class, () -> bean)
        .run(context -> assertThat(context).getFailure().hasMessageContaining(message));
  }
}
