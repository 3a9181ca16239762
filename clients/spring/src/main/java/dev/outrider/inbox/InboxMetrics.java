package dev.outrider.inbox;

import io.micrometer.core.instrument.FunctionCounter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.binder.MeterBinder;

/** Registers a counter of skipped duplicates for each consumer, from its first message on. */
public final class InboxMetrics implements MeterBinder {
  private final Inbox inbox;

  /** Creates an instance. */
  public InboxMetrics(Inbox inbox) {
    this.inbox = inbox;
  }

  @Override
  public void bindTo(MeterRegistry registry) {
    inbox.watchConsumers(consumer -> FunctionCounter
        .builder("outrider.inbox.duplicates", inbox, counted -> counted.dropped(consumer))
        .tag("consumer", consumer)
        .description("Events that the consumer received again and did not process")
        .register(registry));
  }
}
