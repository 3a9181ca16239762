package dev.outrider.inbox;

import java.util.stream.Stream;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.amqp.core.AcknowledgeMode;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.core.MessageListener;
import org.springframework.amqp.rabbit.listener.AbstractMessageListenerContainer;
import org.springframework.amqp.rabbit.listener.RabbitListenerEndpointRegistry;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.beans.factory.ObjectProvider;

/** Supplies the event IDs of RabbitMQ messages to listeners. */
public final class RabbitListenerSupport extends ListenerSupport {
  private final ObjectProvider<RabbitListenerEndpointRegistry> registries;

  /** Creates an instance. */
  public RabbitListenerSupport(
      IdempotentPostProcessor methods, ObjectProvider<RabbitListenerEndpointRegistry> registries) {
    super(methods);
    this.registries = registries;
  }

  /** Wraps each listener, because a container's advice chain is fixed once it has been created. */
  @Override
  void install() {
    for (var registry : registries) {
      for (var container : registry.getListenerContainers()) {
        if (container.getMessageListener() instanceof MessageListener listener) {
          var proxy = new ProxyFactory(listener);
          proxy.addAdvice((MethodInterceptor) RabbitListenerSupport::deliver);
          container.setupMessageListener((MessageListener) proxy.getProxy());
        }
      }
    }
  }

  @Override
  Stream<Subscription> subscriptions() {
    return registries.stream().flatMap(registry -> registry.getListenerContainers().stream())
        .filter(AbstractMessageListenerContainer.class::isInstance)
        .map(container -> describe((AbstractMessageListenerContainer) container));
  }

  private static Subscription describe(AbstractMessageListenerContainer container) {
    AcknowledgeMode mode = container.getAcknowledgeMode();
    return new Subscription(container, container.getMessageListener(),
        "queue " + String.join(", ", container.getQueueNames()),
        mode == AcknowledgeMode.AUTO ? null : mode);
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
