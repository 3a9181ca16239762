package dev.outrider.task;

import dev.outrider.Event;
import dev.outrider.MessageType;
import dev.outrider.OutboxListener;
import dev.outrider.PayloadCodec;
import dev.outrider.inbox.Idempotent;
import java.lang.reflect.Modifier;
import java.lang.reflect.ParameterizedType;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.core.env.Environment;
import org.springframework.util.function.SingletonSupplier;

/** The {@link OutboxListener} methods of an application. */
public final class OutboxListeners implements SmartInitializingSingleton {
  private final SingletonSupplier<Map<String, Listener>> byName;
  private final Set<String> beanNames = ConcurrentHashMap.newKeySet();
  private final Set<Class<?>> unstoredClasses = ConcurrentHashMap.newKeySet();
  private volatile boolean started;

  /** Creates an instance that finds the listeners among the beans when they have been created. */
  public OutboxListeners(ConfigurableListableBeanFactory beans) {
    byName = SingletonSupplier.of(() -> discover(beans));
  }

  @Override
  public void afterSingletonsInstantiated() {
    byName.obtain();
    started = true;
  }

  /**
   * Refuses an event that a method would miss although it takes the payload's class, would mistake
   * for another class, or would not receive as it is. It accepts every event while the singletons
   * are created, because the listeners are not known.
   *
   * @param body the encoded payload, which is not null
   * @throws dev.outrider.InvalidMessageException if the event is refused
   */
  public void check(Event event, byte[] body, PayloadCodec codec) {
    if (started) {
      byName.obtain().values().forEach(listener -> listener.check(event, body, codec));
    }
  }

  /** Logs one warning for a class of application events that is not stored, but has a listener. */
  public void warnIfExpected(Class<?> unstored) {
    if (!started || !unstoredClasses.add(unstored)) {
      return;
    }
    byName.obtain().values().stream()
        .flatMap(Listener::receivers)
        .map(Listener.Receiver::method)
        .filter(method -> method.hasNamedPayload() && method.takes(unstored))
        .findFirst()
        .ifPresent(method -> LogFactory.getLog(OutboxListener.class).warn(unstored.getName()
            + " was published as an application event, which does not store it for the"
            + " @OutboxListener " + method + "; annotate the class with @OutboxEvent, unless your"
            + " own code passes it to Outbox.publish"));
  }

  /** Returns the names of the listeners. */
  public Set<String> names() {
    return byName.obtain().keySet();
  }

  boolean hasFound(String beanName) {
    return beanNames.contains(beanName);
  }

  List<Map<String, Object>> entries() {
    return byName.obtain().values().stream().map(Listener::entry).toList();
  }

  Listener.@Nullable Receiver receiverOf(String name, String type) {
    Listener listener = byName.obtain().get(name);
    return listener == null ? null : listener.receiverOf(type);
  }

  private Map<String, Listener> discover(ConfigurableListableBeanFactory beans) {
    var methods = AnnotatedMethod.findAll(beans, OutboxListener.class);
    methods.forEach(found -> beanNames.add(found.beanName()));
    requireSeparateConsumers(methods);
    var listeners = new TreeMap<String, Listener>();
    methods.stream().collect(Collectors.groupingBy(found -> found.annotation().value()))
        .forEach((name, own) -> listeners.put(name, new Listener(name, own, matchOf(beans, name))));
    listeners.values().forEach(listener -> requireOneClassForEachType(List.of(listener)));
    requireOneClassForEachType(
        listeners.values().stream().filter(listener -> !listener.matchesAggregate()).toList());
    return Collections.unmodifiableMap(listeners);
  }

  private static String matchOf(ConfigurableListableBeanFactory beans, String listener) {
    Environment environment = beans.getBeanProvider(Environment.class).getIfUnique();
    String property = "outrider.destinations." + listener + ".match";
    return environment == null ? "" : environment.getProperty(property, "");
  }

  private static void requireOneClassForEachType(Collection<Listener> listeners) {
    Map<String, List<PayloadMethod>> methodsByType = listeners.stream()
        .flatMap(Listener::receivers)
        .filter(receiver -> receiver.selectsByClass() && hasOwnEvents(receiver.method()))
        .collect(Collectors.groupingBy(Listener.Receiver::type,
            Collectors.mapping(Listener.Receiver::method, Collectors.toList())));
    methodsByType.forEach((type, methods) ->
        methods.forEach(one -> methods.forEach(other -> requireSameClass(type, one, other))));
  }

  /** An abstract class has no events of its own type, unless its subclasses inherit that type. */
  private static boolean hasOwnEvents(PayloadMethod method) {
    Class<?> payload = method.payloadClass();
    return payload.isEnum() || !Modifier.isAbstract(payload.getModifiers())
        || AnnotationUtils.findAnnotation(payload, MessageType.class) != null;
  }

  private static void requireSameClass(String type, PayloadMethod one, PayloadMethod other) {
    String first = one.payloadType().getTypeName();
    String second = other.payloadType().getTypeName();
    boolean generic = one.payloadType() instanceof ParameterizedType
        && other.payloadType() instanceof ParameterizedType;
    if (generic ? !first.equals(second) : one.payloadClass() != other.payloadClass()) {
      throw new IllegalStateException(("%s of %s and %s of %s both have the event type \"%s\", so"
          + " a method would receive the events of the other class; give each its own class name"
          + " or @MessageType, or if that is intended, declare types = \"%s\" in @OutboxListener")
          .formatted(first, one, second, other, type, type));
    }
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
