package dev.outrider.inbox;

import dev.outrider.PayloadCodec;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.header.Header;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.kafka.config.KafkaListenerEndpointRegistry;
import org.springframework.kafka.listener.AbstractMessageListenerContainer;
import org.springframework.kafka.listener.BatchMessageListener;
import org.springframework.kafka.listener.CompositeRecordInterceptor;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.ContainerProperties.AckMode;
import org.springframework.kafka.listener.DelegatingMessageListener;
import org.springframework.kafka.listener.MessageListenerContainer;
import org.springframework.kafka.listener.RecordInterceptor;
import org.springframework.kafka.support.TopicPartitionOffset;
import org.springframework.util.ReflectionUtils;

/** Supplies the event IDs of Kafka records to listeners. */
public final class KafkaListenerSupport extends ListenerSupport {
  private static final String SHARE_CONTAINER =
      "org.springframework.kafka.listener.AbstractShareKafkaMessageListenerContainer";

  private final ObjectProvider<KafkaListenerEndpointRegistry> registries;
  private final PayloadCodec codec;

  /** Creates an instance. The codec parses structured CloudEvents. */
  public KafkaListenerSupport(
      IdempotentPostProcessor methods,
      ObjectProvider<KafkaListenerEndpointRegistry> registries,
      PayloadCodec codec) {
    super(methods);
    this.registries = registries;
    this.codec = codec;
  }

  @Override
  void install() {
    for (var registry : registries) {
      for (var container : registry.getListenerContainers()) {
        if (container instanceof AbstractMessageListenerContainer<?, ?> configurable) {
          addInterceptor(configurable);
        }
      }
    }
  }

  @Override
  Stream<Subscription> subscriptions() {
    return registries.stream().flatMap(registry -> registry.getListenerContainers().stream())
        .filter(container -> container instanceof AbstractMessageListenerContainer
            || isInstance(SHARE_CONTAINER, container))
        .map(KafkaListenerSupport::describe);
  }

  private static Subscription describe(MessageListenerContainer container) {
    Object listener = container.getContainerProperties().getMessageListener();
    while (listener instanceof DelegatingMessageListener<?> wrapper) {
      listener = wrapper.getDelegate();
    }
    AckMode mode = container.getContainerProperties().getAckMode();
    boolean manual = mode == AckMode.MANUAL || mode == AckMode.MANUAL_IMMEDIATE;
    return new Subscription(container, listener, "group " + container.getGroupId(),
        topicsOf(container.getContainerProperties()), manual ? mode : null, refusal(container));
  }

  private static Topics topicsOf(ContainerProperties properties) {
    Stream<String> subscribed = Stream.ofNullable(properties.getTopics()).flatMap(Arrays::stream);
    Stream<String> assigned = Stream.ofNullable(properties.getTopicPartitions())
        .flatMap(Arrays::stream).map(TopicPartitionOffset::getTopic);
    return new Topics(Stream.concat(subscribed, assigned).toList(), properties.getTopicPattern());
  }

  /** The record interceptor does not run in these containers. */
  private static @Nullable String refusal(MessageListenerContainer container) {
    if (isInstance(SHARE_CONTAINER, container)) {
      return "it uses a share group; use a consumer group, or call Inbox.once with the id header"
          + " of the ConsumerRecord";
    }
    Object listener = container.getContainerProperties().getMessageListener();
    return listener instanceof BatchMessageListener ? Subscription.BATCH_REFUSAL : null;
  }

  /** Keeps the application's interceptor, whose getter is protected in Spring Kafka 3. */
  @SuppressWarnings("unchecked")
  private <K, V> void addInterceptor(AbstractMessageListenerContainer<K, V> container) {
    Method getter = Objects.requireNonNull(
        ReflectionUtils.findMethod(AbstractMessageListenerContainer.class, "getRecordInterceptor"));
    ReflectionUtils.makeAccessible(getter);
    var existing = (RecordInterceptor<K, V>) ReflectionUtils.invokeMethod(getter, container);
    var added = new Interceptor<K, V>();
    container.setRecordInterceptor(
        existing == null ? added : new CompositeRecordInterceptor<>(existing, added));
  }

  private String eventId(ConsumerRecord<?, ?> message) {
    String id = header(message, "ce_id");
    if (id == null) {
      id = isStructuredCloudEvent(message) ? cloudEventId(message.value()) : header(message, "id");
    }
    if (id == null) {
      throw new MissingIdException("record %s-%d@%d has no id header or CloudEvents ID"
          .formatted(message.topic(), message.partition(), message.offset()));
    }
    return id;
  }

  private static boolean isStructuredCloudEvent(ConsumerRecord<?, ?> message) {
    String contentType = header(message, "content-type");
    return contentType != null && contentType.startsWith("application/cloudevents+json");
  }

  /** Reads the ID from raw JSON, or from an object that the deserializer has made of it. */
  private @Nullable String cloudEventId(@Nullable Object value) {
    return value != null
            && codec.deserialize(codec.encode(value), Map.class) instanceof Map<?, ?> event
            && event.get("id") instanceof String id
        ? id
        : null;
  }

  private static @Nullable String header(ConsumerRecord<?, ?> message, String name) {
    Header header = message.headers().lastHeader(name);
    return header == null || header.value() == null ? null : text(header.value());
  }

  /** Refuses binary IDs, because different ones could decode to the same string. */
  private static String text(byte[] bytes) {
    String text = new String(bytes, StandardCharsets.UTF_8);
    if (!Arrays.equals(bytes, text.getBytes(StandardCharsets.UTF_8))) {
      throw new IllegalArgumentException("@Idempotent needs an event ID in UTF-8");
    }
    return text;
  }

  private final class Interceptor<K, V> implements RecordInterceptor<K, V> {
    @Override
    public ConsumerRecord<K, V> intercept(ConsumerRecord<K, V> message, Consumer<K, V> consumer) {
      CurrentMessage.begin(() -> eventId(message));
      return message;
    }

    @Override
    public void afterRecord(ConsumerRecord<K, V> message, Consumer<K, V> consumer) {
      CurrentMessage.end();
    }
  }
}
