package dev.outrider.task;

import dev.outrider.OutboxListener;
import dev.outrider.inbox.Idempotent;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.util.function.SingletonSupplier;

/** The {@link OutboxListener} methods of an application. */
public final class OutboxListeners implements SmartInitializingSingleton {
  private final SingletonSupplier<Map<String, Listener>> byName;

  /** Creates an instance that finds the listeners among the beans when they have been created. */
  public OutboxListeners(ConfigurableListableBeanFactory beans) {
    byName = SingletonSupplier.of(() -> discover(beans));
  }

  @Override
  public void afterSingletonsInstantiated() {
    byName.obtain();
  }

  /** Returns the names of the listeners. */
  public Set<String> names() {
    return byName.obtain().keySet();
  }

  List<Map<String, Object>> entries() {
    return byName.obtain().values().stream().map(Listener::entry).toList();
  }

  Listener.@Nullable Receiver receiverOf(String name, String type) {
    Listener listener = byName.obtain().get(name);
    return listener == null ? null : listener.receiverOf(type);
  }

  private static Map<String, Listener> discover(ConfigurableListableBeanFactory beans) {
    var methods = AnnotatedMethod.findAll(beans, OutboxListener.class);
    requireSeparateConsumers(methods);
    var listeners = new TreeMap<String, Listener>();
    methods.stream().collect(Collectors.groupingBy(found -> found.annotation().value()))
        .forEach((name, own) -> listeners.put(name, new Listener(name, own)));
    return Collections.unmodifiableMap(listeners);
  }

  private static void requireSeparateConsumers(List<AnnotatedMethod<OutboxListener>> methods) {
    var listenerByConsumer = new HashMap<String, String>();
    for (AnnotatedMethod<OutboxListener> found : methods) {
      Idempotent consumer = AnnotationUtils.findAnnotation(found.method(), Idempotent.class);
      String name = found.annotation().value();
      String other = consumer == null ? null : listenerByConsumer.put(consumer.value(), name);
      if (other != null && !other.equals(name)) {
        throw new IllegalStateException(("the listeners \"%s\" and \"%s\" both have"
            + " @Idempotent(\"%s\"), so one would skip the events that the other has handled;"
            + " give each its own consumer name").formatted(other, name, consumer.value()));
      }
    }
  }
}
