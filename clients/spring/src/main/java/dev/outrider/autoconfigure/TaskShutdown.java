package dev.outrider.autoconfigure;

import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationListener;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.core.Ordered;

/**
 * Begins to stop tasks when the context begins to close. Their lifecycle phase follows the web
 * server's graceful shutdown, which can last until the platform kills the process.
 */
final class TaskShutdown implements ApplicationListener<ContextClosedEvent>, Ordered {
  private final ApplicationContext context;
  private final Runnable beginStop;

  /** Creates a listener. {@code beginStop} must not block. */
  TaskShutdown(ApplicationContext context, Runnable beginStop) {
    this.context = context;
    this.beginStop = beginStop;
  }

  @Override
  public void onApplicationEvent(ContextClosedEvent event) {
    if (event.getApplicationContext() == context) { // the events of child contexts arrive too
      beginStop.run();
    }
  }

  @Override
  public boolean supportsAsyncExecution() {
    return false;
  }

  /** Precedes the application's listeners, which may wait. */
  @Override
  public int getOrder() {
    return HIGHEST_PRECEDENCE;
  }
}
