package dev.outrider.task;

import dev.outrider.OutboxListener;
import dev.outrider.PayloadCodec;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.transport.ReceiverContext;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/**
 * Runs events with their listeners.
 *
 * <p>A method can outlast its timeout, or the child that called it. The dispatcher refuses the
 * further events of its listener and key until it has ended, because they would overtake it.
 */
final class EventDispatcher {
  private static final Log LOG = LogFactory.getLog(OutboxListener.class);
  private static final Reply RUNNING =
      new Reply(Reply.Kind.RUNNING, "the listener is still running for this key");

  private record Slot(String listener, String key, String idWithoutKey) {}

  private final OutboxListeners listeners;
  private final PayloadCodec codec;
  private final ObservationRegistry observations;
  private final Set<Slot> running = ConcurrentHashMap.newKeySet();

  EventDispatcher(OutboxListeners listeners, PayloadCodec codec, ObservationRegistry observations) {
    this.listeners = listeners;
    this.codec = codec;
    this.observations = observations;
  }

  /** Admits or refuses an event on the calling thread, and runs its method with the executor. */
  CompletableFuture<Reply> run(ReceivedEvent event, Executor executor) {
    Listener.Receiver receiver = listeners.receiverOf(event.listener(), event.type());
    if (receiver == null) {
      return CompletableFuture.completedFuture(new Reply(Reply.Kind.NO_HANDLER, "the listener "
          + event.listener() + " has no method for the type \"" + event.type() + "\""));
    }
    var slot = new Slot(event.listener(), event.key(), event.key().isEmpty() ? event.id() : "");
    if (!running.add(slot)) {
      return CompletableFuture.completedFuture(RUNNING);
    }
    return Attempts.start(executor, () -> attempt(receiver, event), () -> running.remove(slot));
  }

  private Reply attempt(Listener.Receiver receiver, ReceivedEvent event) {
    TaskOutcome outcome;
    try {
      if (!event.enter()) {
        return Reply.GIVEN_UP;
      }
      outcome = ObservedAttempt.run(observation(event), () -> runAndLog(receiver, event));
    } finally {
      event.leave();
    }
    if (event.isAbandoned()) {
      LOG.info(event + " ended after a timeout, a shutdown or the end of the child process, so its"
          + " outcome is ignored: " + outcome.kind() + " " + outcome.message());
    }
    return Reply.of(outcome);
  }

  private TaskOutcome runAndLog(Listener.Receiver receiver, ReceivedEvent event) {
    TaskOutcome outcome = receiver.run(event, codec);
    if (outcome.isFailure() && !event.isAbandoned()) {
      LOG.warn(event + " failed: " + outcome.message(), outcome.cause());
    }
    return outcome;
  }

  /** Continues the trace of the code that published the event. */
  private Observation observation(ReceivedEvent event) {
    return Observation.createNotStarted("outrider.listener", () -> {
      var context = new ReceiverContext<>(ReceivedEvent::traceHeader);
      context.setCarrier(event);
      return context;
    }, observations)
        .lowCardinalityKeyValue("listener", event.listener())
        .highCardinalityKeyValue("type", event.type());
  }
}
