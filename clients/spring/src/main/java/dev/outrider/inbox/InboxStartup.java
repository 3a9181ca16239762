package dev.outrider.inbox;

import org.springframework.beans.factory.BeanFactory;
import org.springframework.context.SmartLifecycle;

/**
 * Stops the start of an application that has an {@link Idempotent} method, but no inbox table.
 *
 * <p>The check follows the start of the child process, which can create the table or wait for the
 * database. It precedes the first broker listener, which could otherwise drop failed messages.
 */
public final class InboxStartup implements SmartLifecycle {
  private final BeanFactory beans;
  private final int childPhase;
  private volatile boolean checked;

  /** Creates an instance for a child process that starts in the given phase. */
  public InboxStartup(BeanFactory beans, int childPhase) {
    this.beans = beans;
    this.childPhase = childPhase;
  }

  @Override
  public int getPhase() {
    return Math.min(childPhase + 1, ListenerSupport.phaseBeforeListeners(beans));
  }

  @Override
  public void start() {
    if (beans.getBean(IdempotentPostProcessor.class).isUsed()) {
      beans.getBean(InboxTableCheck.class).run();
    }
    checked = true;
  }

  @Override
  public void stop() {}

  @Override
  public boolean isRunning() {
    return checked;
  }
}
