package dev.outrider.inbox;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.awaitility.Awaitility.await;

import dev.outrider.TestDatabase;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.mockito.Mockito;
import org.springframework.amqp.AmqpRejectAndDontRequeueException;
import org.springframework.amqp.core.MessageBuilder;
import org.springframework.amqp.core.Queue;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.amqp.rabbit.listener.api.RabbitListenerErrorHandler;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.listener.RecordInterceptor;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.util.backoff.FixedBackOff;

/** Tests listeners on real brokers. The first delivery of the value "flaky" fails after a write. */
@DirtiesContext
@SpringBootTest(
    webEnvironment = SpringBootTest.WebEnvironment.NONE,
    properties = {
      "spring.data.jpa.repositories.enabled=false",
      "spring.kafka.consumer.auto-offset-reset=earliest",
      "logging.level.org.springframework.amqp=off",
      "logging.level.org.springframework.kafka=off"
    })
class IdempotentListenerTest {
  private static final String NAME = "spring-" + UUID.randomUUID();
  private static final List<String> REFUSED = new CopyOnWriteArrayList<>();
  private static final Set<Object> INTERCEPTED = ConcurrentHashMap.newKeySet();
  private static TestDatabase database;
  private static Admin admin;

  @Autowired private KafkaTemplate<String, String> kafka;
  @Autowired private RabbitTemplate rabbit;
  @Autowired private Listeners listeners;
  @Autowired private JdbcTemplate jdbc;

  @BeforeAll
  static void createTopicAndTable() throws Exception {
    TestDatabase.environment("OUTRIDER_TEST_RABBITMQ");
    database = TestDatabase.shared(TestDatabase.Server.MYSQL);
    database.jdbc().execute(
        "create table consumed (id serial, listener varchar(20), value varchar(100))");
    admin = Admin.create(
        Map.of("bootstrap.servers", TestDatabase.environment("OUTRIDER_TEST_KAFKA")));
    admin.createTopics(List.of(new NewTopic(NAME, 1, (short) 1))).all().get();
  }

  @AfterAll
  static void deleteTopic() throws Exception {
    if (admin != null) {
      admin.deleteTopics(List.of(NAME)).all().get();
      admin.close();
    }
  }

  @DynamicPropertySource
  static void connect(DynamicPropertyRegistry registry) {
    database.register(registry);
    registry.add("name", () -> NAME);
    registry.add(
        "spring.kafka.bootstrap-servers", () -> TestDatabase.environment("OUTRIDER_TEST_KAFKA"));
    registry.add(
        "spring.rabbitmq.addresses",
        () -> TestDatabase.environment("OUTRIDER_TEST_RABBITMQ").replaceFirst("/$", ""));
  }

  @Configuration(proxyBeanMethods = false)
  @EnableAutoConfiguration
  @Import(Listeners.class)
  static class Application {
    @Bean
    Queue queue() {
      return new Queue(NAME, true, false, true);
    }

    @Bean
    Queue lenientQueue() {
      return new Queue(NAME + "-lenient", true, false, true);
    }

    @Bean
    RecordInterceptor<Object, Object> interceptor() {
      return (message, consumer) -> {
        INTERCEPTED.add(message.value());
        return message;
      };
    }

    @Bean
    DefaultErrorHandler kafkaErrors() {
      return new DefaultErrorHandler(
          (message, e) -> REFUSED.add(NestedExceptionUtils.getMostSpecificCause(e).getMessage()),
          new FixedBackOff(0, 1));
    }

    @Bean
    RabbitListenerErrorHandler rabbitErrors() {
      // A lambda would not link with Spring AMQP 4.2, which has the exception in another package.
      return Mockito.mock(RabbitListenerErrorHandler.class, call -> {
        if (!call.getMethod().getName().equals("handleError")) {
          return Mockito.RETURNS_DEFAULTS.answer(call);
        }
        Exception e = call.getArgument(3);
        if (e.getCause() instanceof IOException) {
          throw e;
        }
        REFUSED.add(e.getCause().getMessage());
        throw new AmqpRejectAndDontRequeueException(e);
      });
    }
  }

  static class Listeners {
    private final Set<String> failed = ConcurrentHashMap.newKeySet();
    @Autowired private JdbcTemplate jdbc;

    @KafkaListener(topics = "${name}", groupId = "${name}")
    @Idempotent("kafka")
    void fromKafka(String value) throws IOException {
      consume("kafka", value);
    }

    @RabbitListener(queues = "${name}", errorHandler = "rabbitErrors")
    @Idempotent("rabbit")
    @Transactional
    void fromRabbit(String value) throws IOException {
      consume("rabbit", value);
    }

    @KafkaListener(topics = "${name}", groupId = "${name}-lenient")
    @Idempotent(value = "lenient", allowMissingId = true)
    void leniently(String value) throws IOException {
      consume("lenient", value);
    }

    @RabbitListener(queues = "${name}-lenient", errorHandler = "rabbitErrors")
    @Idempotent(value = "lenient-rabbit", allowMissingId = true)
    void lenientlyFromRabbit(String value) throws IOException {
      consume("lenient-rabbit", value);
    }

    private void consume(String listener, String value) throws IOException {
      jdbc.update("insert into consumed (listener, value) values (?, ?)", listener, value);
      if (value.equals("flaky") && failed.add(listener)) {
        throw new IOException("the first delivery fails");
      }
    }
  }

  private List<String> consumedUntil(String listener, String last) {
    return await().atMost(Duration.ofMinutes(3)).until(
        () -> jdbc.queryForList(
            "select value from consumed where listener = ? and value <> 'direct' order by id",
            String.class, listener),
        values -> values.containsAll(List.of(last, "flaky")));
  }

  private void sendToKafka(String value, String header, String headerValue) {
    var message = new ProducerRecord<String, String>(NAME, value);
    message.headers().add(header, headerValue.getBytes(UTF_8));
    kafka.send(message).join();
  }

  private void sendToRabbit(String value, String header, String headerValue) {
    rabbit.send(NAME, MessageBuilder.withBody(value.getBytes(UTF_8))
        .setContentType("text/plain").setHeader(header, headerValue).build());
  }

  @Test
  void kafka() {
    String structured = "{\"id\": \"4\"}";
    for (int copy = 0; copy < 2; copy++) {
      sendToKafka("plain", "id", "1");
      sendToKafka("flaky", "id", "2");
      sendToKafka("binary", "ce_id", "3");
      sendToKafka(structured, "content-type", "application/cloudevents+json; charset=utf-8");
    }
    sendToKafka("anonymous", "other", "5");
    sendToKafka("last", "id", "6");
    assertThat(consumedUntil("kafka", "last"))
        .containsExactly("plain", "flaky", "binary", structured, "last");
    assertThat(REFUSED).anyMatch(error -> error.contains(NAME + "-0@8 has no id header") && error.contains("allowMissingId = true"));
    assertThat(consumedUntil("lenient", "last"))
        .containsExactly("plain", "flaky", "binary", structured, "anonymous", "last");
    assertThat(INTERCEPTED).contains("plain", "last");
  }

  @Test
  void rabbit() {
    sendToRabbit("plain", "id", "1");
    sendToRabbit("plain", "id", "1");
    sendToRabbit("flaky", "id", "2");
    sendToRabbit("anonymous", "other", "3");
    sendToRabbit("last", "id", "4");
    assertThat(consumedUntil("rabbit", "last")).containsExactlyInAnyOrder("plain", "flaky", "last");
    assertThat(REFUSED).anyMatch(error -> error.contains("queue " + NAME + " has no id header"));
  }

  @Test
  void messagesWithoutAnIdRunInATransactionAndCanRepeat() {
    for (String value : List.of("twice", "twice", "flaky", "last")) {
      rabbit.convertAndSend(NAME + "-lenient", value);
    }
    assertThat(consumedUntil("lenient-rabbit", "last")).containsExactlyInAnyOrder("twice", "twice", "flaky", "last");
  }

  @Test
  void directCallsNeedAnEventId() {
    assertThatIllegalStateException().isThrownBy(() -> listeners.fromKafka("direct"))
        .withMessageContaining("without a message");
    for (int copy = 0; copy < 2; copy++) {
      CurrentMessage.run("direct", () -> assertThatCode(() -> listeners.fromKafka("direct"))
          .doesNotThrowAnyException());
    }
    assertThat(jdbc.queryForList("select id from consumed where value = 'direct'")).hasSize(1);
  }
}
