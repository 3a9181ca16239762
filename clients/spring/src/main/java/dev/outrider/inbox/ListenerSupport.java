package dev.outrider.inbox;

import java.util.stream.Stream;
import org.springframework.context.SmartLifecycle;
import org.springframework.core.NativeDetector;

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
