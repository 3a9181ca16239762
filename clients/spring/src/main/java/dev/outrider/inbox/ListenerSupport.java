package dev.outrider.inbox;

import org.springframework.context.SmartLifecycle;

/**
 * Makes a broker's listener containers set the {@link CurrentMessage}. It runs after they have been
 * created and before they start, so it works with any container factory. It changes nothing unless
 * a listener is {@link Idempotent}.
 */
abstract class ListenerSupport implements SmartLifecycle {
  private final IdempotentPostProcessor methods;
  private boolean installed;
  private volatile boolean running;

  ListenerSupport(IdempotentPostProcessor methods) {
    this.methods = methods;
  }

  abstract void install();

  @Override
  public void start() {
    if (!installed && methods.isUsedByListeners()) {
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
