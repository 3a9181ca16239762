package dev.outrider.inbox;

import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.context.SmartLifecycle;
import org.springframework.core.NativeDetector;
import org.springframework.util.ClassUtils;

/**
 * Makes a broker's listener containers set the {@link CurrentMessage}. It runs after they have been
 * created and before they start, so it works with any container factory.
 */
abstract class ListenerSupport implements SmartLifecycle {
  private final IdempotentPostProcessor methods;
  private boolean installed;
  private volatile boolean running;

  ListenerSupport(IdempotentPostProcessor methods) {
    this.methods = methods;
  }

  abstract void install();

  abstract Stream<Subscription> subscriptions();

  Stream<Subscription> idempotentSubscriptions() {
    return methods.isUsedByListeners()
        ? subscriptions().filter(subscription -> !subscription.idempotentMethods().isEmpty())
        : Stream.empty();
  }

  /** Returns the last phase before a container with an {@link Idempotent} method starts. */
  static int phaseBeforeListeners(BeanFactory beans) {
    int first = beans.getBeanProvider(ListenerSupport.class).stream()
        .mapToInt(ListenerSupport::firstPhase).min().orElse(DEFAULT_PHASE);
    return first == Integer.MIN_VALUE ? first : first - 1;
  }

  private int firstPhase() {
    return idempotentSubscriptions()
        .mapToInt(subscription -> subscription.container().getPhase()).min().orElse(DEFAULT_PHASE);
  }

  /** Tests for a type that only some modules or versions of Spring have. */
  static boolean isInstance(String type, @Nullable Object value) {
    return ClassUtils.isPresent(type, null)
        && ClassUtils.resolveClassName(type, null).isInstance(value);
  }

  @Override
  public void start() {
    // A native image has the hints for this only if the application has added them.
    if (!installed && (methods.isUsedByListeners() || !NativeDetector.inNativeImage())) {
      install();
      installed = true;
    }
    running = true;
  }

  @Override
  public void stop() {
    running = false;
  }

  @Override
  public boolean isRunning() {
    return running;
  }

  @Override
  public int getPhase() {
    return Integer.MIN_VALUE;
  }
}
