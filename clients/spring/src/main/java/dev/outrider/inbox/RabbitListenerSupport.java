package dev.outrider.inbox;

import java.util.stream.Stream;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.amqp.core.AcknowledgeMode;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.rabbit.listener.AbstractMessageListenerContainer;
import org.springframework.amqp.rabbit.listener.MessageListenerContainer;
import org.springframework.amqp.rabbit.listener.RabbitListenerEndpointRegistry;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.ObjectProvider;

/** Supplies the event IDs of RabbitMQ messages to listeners. */
public final class RabbitListenerSupport extends ListenerSupport {
  private static final String AMQP_1_LISTENER =
      "org.springframework.amqp.rabbitmq.client.listener.RabbitAmqpMessageListener";
  private static final String NATIVE_STREAM_LISTENER =
      "org.springframework.rabbit.stream.listener.StreamMessageListener";

  private final ObjectProvider<RabbitListenerEndpointRegistry> registries;

  /** Creates an instance. */
  public RabbitListenerSupport(
      IdempotentPostProcessor methods, ObjectProvider<RabbitListenerEndpointRegistry> registries) {
    super(methods);
    this.registries = registries;
  }

  @Override
  void install() {
    for (var registry : registries) {
      for (var container : registry.getListenerContainers()) {
        RabbitListenerProxy.install(container, RabbitListenerSupport::deliver);
      }
    }
  }

  @Override
  Stream<Subscription> subscriptions() {
    return registries.stream().flatMap(registry -> registry.getListenerContainers().stream())
        .map(RabbitListenerSupport::describe);
  }

  private static Subscription describe(MessageListenerContainer container) {
    Object listener = container.getMessageListener();
    if (!(container instanceof AbstractMessageListenerContainer standard)) {
      return new Subscription(container, listener, "listener " + idOf(container), null, null,
          refusal(listener));
    }
    AcknowledgeMode mode = standard.getAcknowledgeMode();
    return new Subscription(container, listener,
        "queue " + String.join(", ", Stream.of(standard.getQueueNames()).sorted().toList()), null,
        mode == AcknowledgeMode.AUTO ? null : mode,
        standard.isConsumerBatchEnabled() ? Subscription.BATCH_REFUSAL : null);
  }

  /** There is no common getter, and the registry's lookup does not link with Spring AMQP 4.2. */
  private static @Nullable Object idOf(MessageListenerContainer container) {
    var fields = new DirectFieldAccessor(container);
    return fields.isReadableProperty("listenerId") ? fields.getPropertyValue("listenerId") : "?";
  }

  /** These listeners receive the message type of their client library, not a {@link Message}. */
  private static @Nullable String refusal(@Nullable Object listener) {
    if (isInstance(AMQP_1_LISTENER, listener)) {
      return "it uses AMQP 1.0; use a simple or direct container factory, or call Inbox.once with"
          + " the id header of the AMQP Message";
    }
    if (isInstance(NATIVE_STREAM_LISTENER, listener)) {
      return "it delivers native stream messages; turn off the factory's nativeListener, or call"
          + " Inbox.once with the message's application property id";
    }
    return null;
  }

  private static @Nullable Object deliver(MethodInvocation invocation) throws Throwable {
    Object[] arguments = invocation.getArguments();
    if (arguments.length == 0 || !(arguments[0] instanceof Message message)) {
      return invocation.proceed();
    }
    CurrentMessage.begin(() -> eventId(message));
    try {
      return invocation.proceed();
    } finally {
      CurrentMessage.end();
    }
  }

  private static String eventId(Message message) {
    var properties = message.getMessageProperties();
    if (properties.getHeaders().get("id") instanceof String id) {
      return id;
    }
    throw new MissingIdException("a message in the queue " + properties.getConsumerQueue()
        + " has no id header that is a string");
  }
}
