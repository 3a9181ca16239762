package dev.outrider.inbox;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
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

  /** Runs just before the first listener starts, because the child process can create the table. */
  @Override
  public int getPhase() {
    int first = subscriptions().stream().mapToInt(s -> s.container().getPhase()).min().orElse(0);
    return first == Integer.MIN_VALUE ? first : first - 1;
  }

  @Override
  public void start() {
    List<Subscription> subscriptions = subscriptions();
    subscriptions.forEach(ListenerCheck::checkContainer);
    subscriptions.forEach(ListenerCheck::checkAcknowledgment);
    checkNames(subscriptions);
    if (!subscriptions.isEmpty()) {
      boolean required = subscriptions.stream().anyMatch(s -> s.container().isAutoStartup());
      beans.getBean(InboxTableCheck.class).run(required);
    }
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
    var groupsByConsumer = new HashMap<String, Map<HandlerMethod, Set<String>>>();
    for (Subscription subscription : subscriptions) {
      for (HandlerMethod method : subscription.idempotentMethods()) {
        String name = Objects.requireNonNull(method.getMethodAnnotation(Idempotent.class)).value();
        var groupsByMethod = groupsByConsumer.computeIfAbsent(name, key -> new HashMap<>());
        var groups = groupsByMethod.computeIfAbsent(method, key -> new TreeSet<>());
        groups.add(subscription.group());
      }
    }
    groupsByConsumer.forEach(ListenerCheck::checkName);
  }

  /** One method can have several groups, as with retry topics, so only differences count. */
  private static void checkName(String consumer, Map<HandlerMethod, Set<String>> groups) {
    if (Set.copyOf(groups.values()).size() > 1) {
      List<String> methods =
          groups.keySet().stream().map(m -> nameOf(m) + " " + groups.get(m)).sorted().toList();
      LOG.warn("@Idempotent(\"" + consumer + "\") is shared by " + String.join(" and ", methods)
          + ". If they receive the same event, only one handles it; give each its own name");
    }
  }

  private static String nameOf(HandlerMethod method) {
    return method.getBeanType().getName() + "." + method.getMethod().getName();
  }
}
