package dev.outrider.task;

import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.transport.ReceiverContext;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.util.StringUtils;

/** Runs and cancels tasks, for the HTTP endpoints and for the channel of embedded mode. */
final class TaskDispatcher {
  /** The name is that of the public class, which applications have in their logging settings. */
  private static final Log LOG = LogFactory.getLog("dev.outrider.task.TaskEndpoint");

  private final TaskHandlers handlers;
  private final ObservationRegistry observations;
  private final RunningTasks running = new RunningTasks();

  TaskDispatcher(TaskHandlers handlers, ObservationRegistry observations) {
    this.handlers = handlers;
    this.observations = observations;
  }

  RunningTasks running() {
    return running;
  }

  /**
   * Admits or refuses a task on the calling thread, so that a later cancellation finds it, and
   * runs its handler with the executor.
   *
   * @param headers the decoded headers, with names in any case
   */
  CompletableFuture<Reply> run(Map<String, String> headers, byte[] body, Executor executor) {
    TaskContext task = contextOf(headers);
    Reply refusal = handlers.types().contains(task.type())
        ? running.admit(task)
        : new Reply(Reply.Kind.NO_HANDLER, TaskHandlers.describeMissing(task.type()));
    return refusal != null
        ? CompletableFuture.completedFuture(refusal)
        : Attempts.start(executor, () -> attempt(task, body), () -> running.remove(task))
            .thenApply(reply -> reply.withCost(task.reportedCost()));
  }

  private Reply attempt(TaskContext task, byte[] body) {
    if (!running.enter(task)) {
      return Reply.INTERRUPTED;
    }
    var interrupted = new AtomicBoolean();
    TaskOutcome outcome;
    try {
      outcome = ObservedAttempt.run(observation(task), () -> {
        TaskOutcome result = handlers.run(task, body);
        interrupted.set(running.leave(task) && result.mayResultFromInterrupt());
        if (result.isFailure() && !interrupted.get()) {
          LOG.warn(task + " failed: " + result.message(), result.cause());
        }
        return result;
      });
    } finally {
      running.leave(task);
    }
    if (interrupted.get()) {
      LOG.info(task + " was interrupted by the shutdown, and will run again: " + outcome.message());
      return Reply.INTERRUPTED;
    }
    task.deadline().filter(Instant.now()::isAfter).ifPresent(deadline -> LOG.warn(task
        + " ended after its deadline of " + deadline + ", when the worker stops waiting for the"
        + " outcome; raise the worker's timeout (in embedded mode, outrider.worker.timeout)"));
    return Reply.of(outcome);
  }

  /** Continues the trace of the code that enqueued the task. */
  private Observation observation(TaskContext task) {
    if (task.type().isEmpty()) {
      return Observation.NOOP;
    }
    return Observation.createNotStarted("outrider.task", () -> {
      var context = new ReceiverContext<Map<String, String>>(Map::get);
      context.setCarrier(task.headers());
      return context;
    }, observations).lowCardinalityKeyValue("type", task.type());
  }

  /** Signals the handler of a task. Returns false if that is not running in this process. */
  boolean cancel(String id) {
    TaskContext task = running.find(id);
    if (task != null) {
      task.cancel();
    }
    return task != null;
  }

  /** Returns the body of the answer to a probe. */
  String listTypes() {
    return handlers.types().stream().map(type -> type + "\n").collect(Collectors.joining());
  }

  static TaskContext contextOf(Map<String, String> decoded) {
    var headers = new AttemptHeaders(decoded);
    String encodedId = headers.getOrDefault("Outrider-Aggregate-Id-Encoded", "");
    return new TaskContext(
        headers.getOrDefault("Webhook-Id", ""),
        headers.getOrDefault("Outrider-Type", ""),
        encodedId.isEmpty()
            ? headers.getOrDefault("Outrider-Aggregate-Id", "")
            : StringUtils.uriDecode(encodedId, StandardCharsets.UTF_8),
        (int) headers.number("Outrider-Attempt", 9).orElse(1),
        headers);
  }
}
