package dev.outrider.inbox;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.awaitility.Awaitility.await;

import com.rabbitmq.client.Channel;
import dev.outrider.TestDatabase;
import io.micrometer.core.instrument.binder.MeterBinder;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.junit.jupiter.api.Test;
import org.springframework.amqp.core.MessageBuilder;
import org.springframework.amqp.rabbit.annotation.Queue;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.amqp.support.AmqpHeaders;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.context.ApplicationContext;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.support.Acknowledgment;
import org.springframework.messaging.handler.annotation.Header;
import org.springframework.transaction.support.TransactionTemplate;

/** Tests listeners that call the inbox themselves, in an application without @Idempotent. */
class ManualListenerTest {
  private final String name = "spring-" + UUID.randomUUID();

  static class Listeners {
    final List<String> handled = new CopyOnWriteArrayList<>();
    @Autowired KafkaTemplate<String, String> kafka;
    @Autowired Inbox inbox;
    @Autowired TransactionTemplate transactions;

    @KafkaListener(topics = "${name}", groupId = "${name}")
    void fromKafka(String message, Acknowledgment acknowledgment) {
      handle("kafka");
      acknowledgment.acknowledge();
    }

    @RabbitListener(queuesToDeclare = @Queue(name = "${name}", autoDelete = "true"), ackMode = "MANUAL")
    void fromRabbit(String message, Channel channel, @Header(AmqpHeaders.DELIVERY_TAG) long tag) throws IOException {
      handle("rabbit");
      channel.basicAck(tag, false);
    }

    private void handle(String consumer) {
      String id = CurrentMessage.eventId();
      transactions.executeWithoutResult(status -> inbox.once(consumer, id, () -> handled.add(consumer + " " + id)));
    }
  }

  @Test
  void duplicatesAreSkippedAndCountedOnBothBrokers() throws Exception {
    var db = TestDatabase.shared(TestDatabase.Server.POSTGRES);
    try (var admin = Admin.create(Map.of("bootstrap.servers", TestDatabase.environment("OUTRIDER_TEST_KAFKA")))) {
      admin.createTopics(List.of(new NewTopic(name, 1, (short) 1))).all().get();
      try {
        ListenerCheckTest.application(db.dataSource(), Listeners.class).withBean(TransactionTemplate.class, db::transactions)
            .withPropertyValues("name=" + name, "spring.kafka.listener.ack-mode=manual", "spring.kafka.consumer.auto-offset-reset=earliest")
            .run(this::deliverDuplicates);
      } finally {
        admin.deleteTopics(List.of(name)).all().get();
      }
    }
  }

  private void deliverDuplicates(ApplicationContext context) {
    var listeners = context.getBean(Listeners.class);
    var early = new SimpleMeterRegistry();
    context.getBean(MeterBinder.class).bindTo(early);
    for (String id : List.of("a", "a", "b")) {
      var message = new ProducerRecord<String, String>(name, "order");
      message.headers().add("id", id.getBytes(UTF_8));
      listeners.kafka.send(message).join();
    }
    for (String id : List.of("a", "a", "a", "b")) {
      context.getBean(RabbitTemplate.class).send(name, MessageBuilder.withBody("order".getBytes(UTF_8)).setHeader("id", id).build());
    }
    await().atMost(Duration.ofMinutes(3)).until(() -> listeners.handled.size() >= 4);
    assertThat(listeners.handled).containsExactlyInAnyOrder("kafka a", "kafka b", "rabbit a", "rabbit b");

    var late = new SimpleMeterRegistry();
    context.getBean(MeterBinder.class).bindTo(late);
    for (var registry : List.of(early, late)) {
      assertThat(registry.get("outrider.inbox.duplicates").functionCounters())
          .map(counter -> counter.getId().getTag("consumer") + " " + counter.count()).containsExactlyInAnyOrder("kafka 1.0", "rabbit 2.0");
    }
  }

  @Test
  void thereIsNoIdOutsideADelivery() {
    CurrentMessage.run("a", () -> assertThat(CurrentMessage.eventId()).isEqualTo("a"));
    assertThatIllegalStateException().isThrownBy(CurrentMessage::eventId).withMessageContaining("without a message");
  }
}
