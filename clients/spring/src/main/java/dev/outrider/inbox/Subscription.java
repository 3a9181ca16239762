package dev.outrider.inbox;

import java.util.Collection;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.context.SmartLifecycle;
import org.springframework.messaging.handler.HandlerMethod;

/**
 * A listener container of either broker.
 *
 * @param group describes its consumer group or queues
 * @param topics its Kafka topics, or null on RabbitMQ, whose bindings only the broker knows
 * @param unsafeAckMode its acknowledgment mode, unless it acknowledges when the method has returned
 * @param refusal the reason and the remedy, if it cannot supply event IDs
 */
record Subscription(
    SmartLifecycle container, @Nullable Object listener, String group, @Nullable Topics topics,
    @Nullable Enum<?> unsafeAckMode, @Nullable String refusal) {
  static final String BATCH_REFUSAL = "it delivers batches; use a container factory that delivers"
      + " single messages, or call Inbox.once for each message";

  /** The fields that lead from Spring's listener adapters to their methods. None is public. */
  private static final List<String> FIELDS = List.of(
      "handlerMethod", "handlerAdapter", "invokerHandlerMethod", "delegatingHandler", "handlers");

  /** Returns the methods that the container calls, or none if its adapter is unknown. */
  List<HandlerMethod> idempotentMethods() {
    return methodsOf(listener).filter(m -> m.hasMethodAnnotation(Idempotent.class)).toList();
  }

  private static Stream<HandlerMethod> methodsOf(@Nullable Object holder) {
    if (holder == null) {
      return Stream.empty();
    }
    if (holder instanceof HandlerMethod method) {
      return Stream.of(method);
    }
    if (holder instanceof Collection<?> holders) {
      return holders.stream().flatMap(Subscription::methodsOf);
    }
    Object proxyTarget = AopProxyUtils.getSingletonTarget(holder);
    if (proxyTarget != null) {
      return methodsOf(proxyTarget);
    }
    var fields = new DirectFieldAccessor(holder);
    return FIELDS.stream().filter(fields::isReadableProperty)
        .flatMap(field -> methodsOf(fields.getPropertyValue(field)));
  }
}
