package dev.outrider.autoconfigure;

import dev.outrider.Event;
import dev.outrider.Outbox;
import dev.outrider.OutboxEvent;
import dev.outrider.internal.Proxies;
import dev.outrider.task.OutboxListeners;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.BeanWrapperImpl;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.PropertyAccessor;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.context.ApplicationEvent;
import org.springframework.context.ApplicationListener;
import org.springframework.context.PayloadApplicationEvent;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.util.function.SingletonSupplier;

/** Stores the application events that have the annotation {@link OutboxEvent}. */
final class OutboxEventListener implements ApplicationListener<ApplicationEvent>, Ordered {
  private final SingletonSupplier<Outbox> outbox;
  private final @Nullable OutboxListeners listeners;

  OutboxEventListener(ObjectProvider<Outbox> outbox, @Nullable OutboxListeners listeners) {
    this.outbox = SingletonSupplier.of(outbox::getObject);
    this.listeners = listeners;
  }

  /** An event is stored before those that its other listeners publish. */
  @Override
  public int getOrder() {
    return HIGHEST_PRECEDENCE;
  }

  /** Only the publishing thread has the transaction. */
  @Override
  public boolean supportsAsyncExecution() {
    return false;
  }

  @Override
  public void onApplicationEvent(ApplicationEvent published) {
    Object payload =
        published instanceof PayloadApplicationEvent<?> wrapper ? wrapper.getPayload() : published;
    OutboxEvent declared = AnnotationUtils.findAnnotation(payload.getClass(), OutboxEvent.class);
    if (declared != null) {
      outbox.obtain().publish(eventOf(payload, declared));
    } else if (listeners != null) {
      listeners.warnIfExpected(payload.getClass());
    }
  }

  private static Event eventOf(Object payload, OutboxEvent declared) {
    try {
      require(!(payload instanceof ApplicationEvent),
          "it must not extend ApplicationEvent, whose source would be serialized");
      require(!declared.aggregateType().isBlank(), "aggregateType is empty");
      return Event.of(declared.aggregateType(), read(payload, declared.aggregateId()), payload);
    } catch (IllegalArgumentException e) {
      throw new IllegalArgumentException(
          "cannot store the @OutboxEvent " + payload.getClass().getName() + ": " + e.getMessage(),
          e);
    }
  }

  private static Object read(Object payload, String path) {
    Object value = payload;
    for (String name : path.split("\\.", -1)) {
      Object owner = Proxies.unwrap(value);
      PropertyAccessor getters = new BeanWrapperImpl(owner);
      PropertyAccessor accessor =
          getters.isReadableProperty(name) ? getters : new DirectFieldAccessor(owner);
      require(accessor.isReadableProperty(name), "aggregateId names \"" + name
          + "\", which is not a property or field of " + owner.getClass().getName());
      value = accessor.getPropertyValue(name);
      require(value != null, name + " is null; save the entity first to get its ID");
    }
    return value;
  }

  private static void require(boolean condition, String problem) {
    if (!condition) {
      throw new IllegalArgumentException(problem);
    }
  }
}
