package dev.outrider.inbox;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Objects;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.context.SmartLifecycle;
import org.springframework.messaging.handler.HandlerMethod;

/** Reports at startup the settings with which {@link Idempotent} listeners would lose events. */
public final class ListenerCheck implements SmartLifecycle {
  private static final Log LOG = LogFactory.getLog(ListenerCheck.class);

  private final BeanFactory beans;
  private volatile boolean checked;

  /** Creates an instance that finds the listener containers among the beans. */
  public ListenerCheck(BeanFactory beans) {
    this.beans = beans;
  }

  @Override
  public int getPhase() {
    return ListenerSupport.phaseBeforeListeners(beans);
  }

  @Override
  public void start() {
    List<Subscription> subscriptions = subscriptions();
    subscriptions.forEach(ListenerCheck::checkContainer);
    subscriptions.forEach(ListenerCheck::checkAcknowledgment);
    checkNames(subscriptions);
    checked = true;
  }

  @Override
  public void stop() {}

  @Override
  public boolean isRunning() {
    return checked;
  }

  private List<Subscription> subscriptions() {
    return beans.getBeanProvider(ListenerSupport.class).stream()
        .flatMap(ListenerSupport::idempotentSubscriptions).toList();
  }

  private static void checkContainer(Subscription subscription) {
    if (subscription.refusal() == null) {
      return;
    }
    List<String> methods =
        subscription.idempotentMethods().stream().map(ListenerCheck::nameOf).sorted().toList();
    throw new IllegalStateException("@Idempotent %s cannot run in %s [%s], because %s".formatted(
        String.join(" and ", methods), subscription.container().getClass().getName(),
        subscription.group(), subscription.refusal()));
  }

  private static void checkAcknowledgment(Subscription subscription) {
    if (subscription.unsafeAckMode() == null) {
      return;
    }
    for (HandlerMethod method : subscription.idempotentMethods()) {
      LOG.warn("@Idempotent " + nameOf(method) + " has the acknowledgment mode "
          + subscription.unsafeAckMode() + ", so nothing acknowledges a message after its commit;"
          + " use a container factory with the default mode");
    }
  }

  private static void checkNames(List<Subscription> subscriptions) {
    var listeners = new LinkedHashMap<HandlerMethod, List<Subscription>>();
    for (Subscription subscription : subscriptions) {
      for (HandlerMethod method : subscription.idempotentMethods()) {
        listeners.computeIfAbsent(method, key -> new ArrayList<>()).add(subscription);
      }
    }
    var earlier = new ArrayList<Listener>();
    listeners.forEach((method, containers) -> {
      var listener = new Listener(method, containers);
      earlier.forEach(other -> checkName(other, listener));
      earlier.add(listener);
    });
  }

  /**
   * Refuses one name in two groups of a topic, because each event would reach only the faster one.
   * A method can have several groups, as with retry topics, so only differences count. Only the
   * broker knows whether two queues receive the same event, so both methods must state that they
   * share the name. For two patterns, or for a topic and a queue, the check only warns.
   */
  private static void checkName(Listener one, Listener other) {
    if (!one.consumer().equals(other.consumer()) || one.groups().equals(other.groups())) {
      return;
    }
    String shared =
        "@Idempotent(\"%s\") is shared by %s and %s".formatted(one.consumer(), one, other);
    boolean unknown = false;
    for (Subscription a : one.containers()) {
      for (Subscription b : other.containers()) {
        if (a.topics() == null && b.topics() == null) {
          requireSharingOnPurpose(shared, one, other);
        } else if (a.topics() == null || b.topics() == null) {
          unknown = true;
        } else if (!a.group().equals(b.group())) {
          a.topics().sharedWith(b.topics()).ifPresent(topic -> {
            throw new IllegalStateException(shared + ", which both read " + topic
                + ", so only one would handle each event; give one of them its own name, such as"
                + " @Idempotent(\"%s-%s\")".formatted(one.consumer(), other.methodName()));
          });
          unknown |= a.topics().pattern() != null && b.topics().pattern() != null;
        }
      }
    }
    if (unknown) {
      LOG.warn(shared
          + ". If they receive the same event, only one handles it; give each its own name");
    }
  }

  private static void requireSharingOnPurpose(String shared, Listener one, Listener other) {
    if (!one.annotation().sharedByQueues() || !other.annotation().sharedByQueues()) {
      throw new IllegalStateException(shared + ", so only one would handle an event that reaches"
          + " both queues; give one of them its own name, such as @Idempotent(\"" + one.consumer()
          + "-" + other.methodName() + "\"), or if that is intended, set sharedByQueues = true on"
          + " both");
    }
  }

  /** A method and the containers that call it. */
  private record Listener(HandlerMethod method, List<Subscription> containers) {
    Idempotent annotation() {
      return Objects.requireNonNull(method.getMethodAnnotation(Idempotent.class));
    }

    String consumer() {
      return annotation().value();
    }

    String methodName() {
      return method.getMethod().getName();
    }

    List<String> groups() {
      return containers.stream().map(Subscription::group).distinct().sorted().toList();
    }

    @Override
    public String toString() {
      return nameOf(method) + " " + groups();
    }
  }

  private static String nameOf(HandlerMethod method) {
    return method.getBeanType().getName() + "." + method.getMethod().getName();
  }
}
