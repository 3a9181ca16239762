package dev.outrider.inbox;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static org.mockito.Mockito.RETURNS_MOCKS;
import static org.mockito.Mockito.atLeastOnce;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.verify;
import static org.mockito.Mockito.when;

import com.rabbitmq.stream.ConsumerBuilder;
import com.rabbitmq.stream.Environment;
import com.rabbitmq.stream.MessageHandler;
import com.rabbitmq.stream.codec.WrapperMessageBuilder;
import dev.outrider.TestDatabase;
import dev.outrider.autoconfigure.OutriderAutoConfiguration;
import dev.outrider.autoconfigure.OutriderInboxAutoConfiguration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import javax.sql.DataSource;
import org.aopalliance.intercept.MethodInterceptor;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.mockito.ArgumentCaptor;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.core.MessageBuilder;
import org.springframework.amqp.core.MessageListener;
import org.springframework.amqp.rabbit.annotation.EnableRabbit;
import org.springframework.amqp.rabbit.annotation.RabbitHandler;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.amqp.rabbit.annotation.RabbitListenerConfigurer;
import org.springframework.amqp.rabbit.config.AbstractRabbitListenerContainerFactory;
import org.springframework.amqp.rabbit.config.BaseRabbitListenerContainerFactory;
import org.springframework.amqp.rabbit.config.DirectRabbitListenerContainerFactory;
import org.springframework.amqp.rabbit.config.SimpleRabbitListenerContainerFactory;
import org.springframework.amqp.rabbit.config.SimpleRabbitListenerEndpoint;
import org.springframework.amqp.rabbit.connection.ConnectionFactory;
import org.springframework.amqp.rabbit.listener.MessageListenerContainer;
import org.springframework.amqp.rabbit.listener.RabbitListenerContainerFactory;
import org.springframework.amqp.rabbit.listener.RabbitListenerEndpointRegistry;
import org.springframework.amqp.rabbit.listener.adapter.MessagingMessageListenerAdapter;
import org.springframework.amqp.rabbit.listener.api.RabbitListenerErrorHandler;
import org.springframework.amqp.rabbit.test.TestRabbitTemplate;
import org.springframework.amqp.support.converter.SimpleMessageConverter;
import org.springframework.beans.BeanUtils;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.config.KafkaListenerContainerFactory;
import org.springframework.rabbit.stream.config.StreamRabbitListenerContainerFactory;
import org.springframework.test.util.ReflectionTestUtils;
import org.springframework.util.ClassUtils;

/** Drives each kind of listener container without a broker. */
class ListenerContainerTest {
  private static final String AMQP_1_FACTORY = "org.springframework.amqp.rabbitmq.client.config.RabbitAmqpListenerContainerFactory";
  private static final List<String> SEEN = new ArrayList<>();

  private final String id = UUID.randomUUID().toString();
  private final ConsumerBuilder stream = mock(RETURNS_MOCKS);
  private final AtomicInteger adviceCalls = new AtomicInteger();
  private final MethodInterceptor advice = call -> {
    // A stream's factory configures its listener through the advice.
    if (!call.getMethod().getName().startsWith("set")) {
      adviceCalls.incrementAndGet();
    }
    return call.proceed();
  };

  @EnableRabbit
  static class Rabbit {}

  static class Billing {
    @RabbitListener(id = "orders", queues = "orders")
    @Idempotent("containers")
    void bill(String order) {
      recordId();
    }
  }

  @RabbitListener(id = "mail", queues = "mail")
  static class Mail {
    @RabbitHandler
    @Idempotent("containers-mail")
    void send(String order) {
      recordId();
    }
  }

  static final class Replies {
    @RabbitListener(id = "reply", queues = "reply")
    private String reply(String order) {
      return CurrentMessage.eventId();
    }

    @RabbitListener(id = "future", queues = "future")
    CompletableFuture<String> replyLater(String order) {
      return CompletableFuture.completedFuture(CurrentMessage.eventId());
    }

    @RabbitListener(id = "error", queues = "error", errorHandler = "errors")
    String fail(String order) {
      throw new IllegalStateException("the error handler replies");
    }

    @RabbitListener(id = "converted", queues = "converted", messageConverter = "converter")
    String echo(String converted) {
      return converted;
    }
  }

  static class IdConverter extends SimpleMessageConverter {
    @Override
    public Object fromMessage(Message message) {
      return CurrentMessage.eventId();
    }
  }

  static class Plain {
    @RabbitListener(id = "orders", queues = "orders")
    void receive() {
      SEEN.add("plain");
    }
  }

  static class Batches {
    @RabbitListener(id = "orders", queues = "orders")
    void receive(List<String> orders) {
      SEEN.addAll(orders);
    }
  }

  @EnableKafka
  static class KafkaBilling {
    @KafkaListener(topics = "orders", groupId = "billing", autoStartup = "false")
    @Idempotent("containers")
    void bill(String order) {}
  }

  static class OpenListener implements MessageListener {
    @Override
    public void onMessage(Message message) {
      recordId();
    }
  }

  static final class FinalListener extends OpenListener {}

  static class FinalMethodListener implements MessageListener {
    @Override
    public final void onMessage(Message message) {
      recordId();
    }
  }

  @BeforeEach
  void clear() {
    SEEN.clear();
  }

  @ParameterizedTest
  @ValueSource(classes = {SimpleRabbitListenerContainerFactory.class, DirectRabbitListenerContainerFactory.class})
  void listenersRemainAdaptersAndHaveTheId(Class<? extends AbstractRabbitListenerContainerFactory<?>> factory) {
    // A lambda would not link with Spring AMQP 4.2, which has the exception in another package.
    RabbitListenerErrorHandler errors = mock(call -> call.getMethod().getName().equals("handleError") ? CurrentMessage.eventId() : null);
    withTestTemplate(BeanUtils.instantiateClass(factory), Billing.class, Mail.class, Replies.class)
        .withBean("errors", RabbitListenerErrorHandler.class, () -> errors).withBean("converter", IdConverter.class)
        .run(context -> {
          var template = context.getBean(TestRabbitTemplate.class);
          for (String queue : List.of("reply", "future", "error", "converted")) {
            assertThat(template.convertSendAndReceive(queue, message())).as(queue).isEqualTo(id);
          }
          for (String queue : List.of("orders", "mail")) {
            assertThat(listener(context, queue)).isInstanceOf(MessagingMessageListenerAdapter.class);
            template.send(queue, message());
            template.send(queue, message());
          }
          assertThat(SEEN).containsExactly(id, id);
          assertThat(CurrentMessage.get()).isNull();
        });
  }

  @Test
  void registeredListenersHaveTheId() {
    List<MessageListener> listeners = List.of(new OpenListener(), new FinalListener(), new FinalMethodListener(), message -> recordId());
    RabbitListenerConfigurer configurer = registrar -> listeners.forEach(listener -> {
      var endpoint = new SimpleRabbitListenerEndpoint();
      endpoint.setId(listener.getClass().getSimpleName());
      endpoint.setQueueNames(endpoint.getId());
      endpoint.setMessageListener(listener);
      registrar.registerEndpoint(endpoint);
    });
    withTestTemplate(new SimpleRabbitListenerContainerFactory()).withBean(RabbitListenerConfigurer.class, () -> configurer).run(context -> {
      listeners.forEach(listener -> context.getBean(TestRabbitTemplate.class).send(listener.getClass().getSimpleName(), message()));
      assertThat(SEEN).containsExactly(id, id, id, id);
      assertThat(listener(context, "OpenListener")).isInstanceOf(OpenListener.class);
    });
  }

  @Test
  void aStreamSkipsDuplicatesAndRunsAdviceOnce() {
    rabbit(streamFactory(false), Billing.class).run(context -> {
      sendToStream();
      sendToStream();
      assertThat(SEEN).containsExactly(id);
      assertThat(adviceCalls).hasValue(2);
      assertThat(listener(context, "orders")).isInstanceOf(MessagingMessageListenerAdapter.class);
    });
  }

  @Test
  void aNativeStreamRunsAdviceOnce() {
    rabbit(streamFactory(true), Plain.class).run(context -> {
      sendToStream();
      assertThat(SEEN).containsExactly("plain");
      assertThat(adviceCalls).hasValue(1);
    });
  }

  @Test
  void amqp1RunsAdviceOnce() {
    rabbit(boot4Factory(AMQP_1_FACTORY), Plain.class).run(context -> {
      Object message = mock(Class.forName("com.rabbitmq.client.amqp.Message"), RETURNS_MOCKS);
      ReflectionTestUtils.invokeMethod(container(context, "orders"), "doInvokeListener", null, message);
      assertThat(SEEN).containsExactly("plain");
      assertThat(adviceCalls).hasValue(1);
    });
  }

  @Test
  void aBatchListenerReceivesBatches() {
    withTestTemplate(batchFactory(), Batches.class).run(context -> {
      ReflectionTestUtils.invokeMethod(container(context, "orders"), "invokeListener", null, List.of(message(), message()));
      assertThat(SEEN).containsExactly("order", "order");
      assertThat(adviceCalls).hasValue(1);
    });
  }

  @Test
  void aFactoryForProducersBatchesDeliversSingleMessages() {
    var factory = new SimpleRabbitListenerContainerFactory();
    factory.setBatchListener(true);
    withTestTemplate(factory, Mail.class).run(context -> {
      context.getBean(TestRabbitTemplate.class).send("mail", message());
      assertThat(SEEN).containsExactly(id);
    });
  }

  @Test
  void idempotentIsRefusedOnAmqp1() {
    assertRefused(rabbit(boot4Factory(AMQP_1_FACTORY), Billing.class), "Billing.bill", "RabbitAmqpListenerContainer [listener orders]", "simple or direct");
  }

  @Test
  void idempotentIsRefusedOnANativeStream() {
    assertRefused(rabbit(streamFactory(true), Billing.class), "Billing.bill", "StreamListenerContainer [listener orders]", "nativeListener");
  }

  @Test
  void idempotentIsRefusedOnRabbitBatches() {
    assertRefused(withTestTemplate(batchFactory(), Mail.class), "Mail.send", "SimpleMessageListenerContainer [queue mail]", "single messages");
  }

  @Test
  void idempotentIsRefusedOnKafkaBatches() {
    var factory = new ConcurrentKafkaListenerContainerFactory<String, String>();
    factory.setConsumerFactory(mock());
    factory.setBatchListener(true);
    assertRefused(kafka(factory), "KafkaBilling.bill", "ConcurrentMessageListenerContainer [group billing]", "single messages");
  }

  @Test
  void idempotentIsRefusedOnAShareGroup() {
    assertRefused(kafka(boot4Factory("org.springframework.kafka.config.ShareKafkaListenerContainerFactory")),
        "KafkaBilling.bill", "ShareKafkaMessageListenerContainer [group billing]", "consumer group");
  }

  private static void assertRefused(ApplicationContextRunner application, String... parts) {
    application.run(context -> assertThat(context).getFailure().rootCause().hasMessageContainingAll(parts));
  }

  private static ApplicationContextRunner application(Class<?>... listeners) {
    DataSource dataSource = TestDatabase.shared(TestDatabase.Server.POSTGRES).dataSource();
    return new ApplicationContextRunner()
        .withConfiguration(AutoConfigurations.of(OutriderAutoConfiguration.class, OutriderInboxAutoConfiguration.class))
        .withBean(DataSource.class, () -> dataSource, definition -> definition.setDestroyMethodName(""))
        .withBean(JdbcTransactionManager.class, () -> new JdbcTransactionManager(dataSource))
        .withUserConfiguration(listeners);
  }

  private static ApplicationContextRunner kafka(KafkaListenerContainerFactory<?> factory) {
    return application(KafkaBilling.class).withBean("kafkaListenerContainerFactory", KafkaListenerContainerFactory.class, () -> factory);
  }

  private ApplicationContextRunner rabbit(BaseRabbitListenerContainerFactory<?> factory, Class<?>... listeners) {
    factory.setAdviceChain(advice);
    return application(listeners).withUserConfiguration(Rabbit.class)
        .withBean("rabbitListenerContainerFactory", RabbitListenerContainerFactory.class, () -> factory);
  }

  private ApplicationContextRunner withTestTemplate(AbstractRabbitListenerContainerFactory<?> factory, Class<?>... listeners) {
    ConnectionFactory connections = mock(RETURNS_MOCKS);
    factory.setConnectionFactory(connections);
    factory.setAutoStartup(false);
    return rabbit(factory, listeners).withBean(TestRabbitTemplate.class, () -> new TestRabbitTemplate(connections));
  }

  private static SimpleRabbitListenerContainerFactory batchFactory() {
    var factory = new SimpleRabbitListenerContainerFactory();
    factory.setConsumerBatchEnabled(true);
    return factory;
  }

  private StreamRabbitListenerContainerFactory streamFactory(boolean nativeListener) {
    Environment environment = mock();
    when(environment.consumerBuilder()).thenReturn(stream);
    var factory = new StreamRabbitListenerContainerFactory(environment);
    factory.setNativeListener(nativeListener);
    return factory;
  }

  /** Creates a factory with mock connections, or skips the test on Spring Boot 3. */
  @SuppressWarnings("unchecked")
  private static <T> T boot4Factory(String name) {
    assumeTrue(ClassUtils.isPresent(name, null), "needs Spring Boot 4");
    var constructor = ClassUtils.resolveClassName(name, null).getConstructors()[0];
    Object connections = mock(constructor.getParameterTypes()[0], RETURNS_MOCKS);
    return (T) BeanUtils.instantiateClass(constructor, connections);
  }

  private void sendToStream() {
    var handler = ArgumentCaptor.forClass(MessageHandler.class);
    verify(stream, atLeastOnce()).messageHandler(handler.capture());
    handler.getValue().handle(mock(), new WrapperMessageBuilder().addData("order".getBytes(UTF_8))
        .applicationProperties().entry("id", id).messageBuilder().build());
  }

  private Message message() {
    return MessageBuilder.withBody("order".getBytes(UTF_8)).setContentType("text/plain").setHeader("id", id).build();
  }

  /** Uses reflection, because the method has another return type in Spring AMQP 4.2. */
  private static MessageListenerContainer container(ApplicationContext context, String name) {
    return ReflectionTestUtils.invokeMethod(context.getBean(RabbitListenerEndpointRegistry.class), "getListenerContainer", name);
  }

  private static Object listener(ApplicationContext context, String name) {
    return container(context, name).getMessageListener();
  }

  private static void recordId() {
    SEEN.add(CurrentMessage.eventId());
  }
}
