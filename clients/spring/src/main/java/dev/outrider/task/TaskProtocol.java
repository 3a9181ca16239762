package dev.outrider.task;

import dev.outrider.internal.Json;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.util.StringUtils;

/** Answers the requests of a worker, independently of the HTTP server. */
final class TaskProtocol {
  /** The name is that of the public class, which applications have in their logging settings. */
  private static final Log LOG = LogFactory.getLog("dev.outrider.task.TaskEndpoint");

  private final TaskHandlers handlers;
  private final WebhookVerifier signatures;
  private final int maxBody;
  private final RunningTasks running = new RunningTasks();

  TaskProtocol(TaskHandlers handlers, WebhookVerifier signatures, int maxBody) {
    this.handlers = handlers;
    this.signatures = signatures;
    this.maxBody = maxBody;
  }

  RunningTasks running() {
    return running;
  }

  static int checkMaxBody(long maxBody) {
    if (maxBody < 1 || maxBody > 1 << 30) {
      throw new IllegalArgumentException("outrider.tasks.max-body must be between 1B and 1GB");
    }
    return (int) maxBody;
  }

  /**
   * Answers a request.
   *
   * @param headers the first value of each header, decoded as Latin-1; the map ignores case
   */
  TaskResponse serve(String method, Map<String, String> headers, InputStream content)
      throws IOException {
    if (method.equals("OPTIONS")) {
      return "1".equals(headers.get("Outrider-Cancel")) ? cancel(headers) : answerProbe(headers);
    }
    if (!method.equals("POST")) {
      return new TaskResponse(405, Map.of("Allow", "POST"), "a task request must be a POST");
    }
    String length = headers.getOrDefault("Content-Length", "");
    boolean announced = length.matches("[0-9]{1,18}") && Long.parseLong(length) > maxBody;
    byte[] body = announced ? new byte[0] : content.readNBytes(maxBody + 1);
    if (announced || body.length > maxBody) {
      return TaskResponse.refusal(
          413, "the body has more than " + maxBody + " bytes; see outrider.tasks.max-body");
    }
    try {
      signatures.verifyTask(headers::get, body);
    } catch (InvalidSignatureException e) {
      return TaskResponse.refusal(401, e.getMessage());
    }
    TaskContext task = contextOf(headers);
    if (!handlers.types().contains(task.type())) {
      return TaskResponse.refusal(503, TaskHandlers.describeMissing(task.type()));
    }
    TaskResponse response = run(task, body);
    return response.withCost(task.reportedCost());
  }

  private TaskResponse run(TaskContext task, byte[] body) {
    TaskResponse refusal = running.start(task);
    if (refusal != null) {
      return refusal;
    }
    TaskOutcome outcome;
    boolean interrupted;
    try {
      outcome = handlers.run(task, body);
    } finally {
      interrupted = running.end(task);
    }
    if (interrupted && outcome.mayResultFromInterrupt()) {
      LOG.info(task + " was interrupted by the shutdown, and will run again: " + outcome.message());
      return TaskResponse.INTERRUPTED;
    }
    if (outcome.kind() == TaskOutcome.Kind.RETRY || outcome.kind() == TaskOutcome.Kind.FAIL) {
      LOG.warn(task + " failed: " + outcome.message(), outcome.cause());
    }
    task.deadline().filter(Instant.now()::isAfter).ifPresent(deadline -> LOG.warn(task
        + " ended after its deadline of " + deadline + ", when the worker stops waiting for the"
        + " outcome; raise the worker's timeout (in embedded mode, outrider.worker.timeout)"));
    return TaskResponse.of(outcome);
  }

  private TaskResponse answerProbe(Map<String, String> headers) {
    Map<String, String> recognized = Map.of("Outrider-Probe", "1");
    try {
      signatures.verifyOptions("outrider-probe", headers::get);
    } catch (InvalidSignatureException e) {
      return new TaskResponse(401, recognized, e.getMessage());
    }
    if ("schedules".equals(headers.get("Outrider-Probe"))) {
      String body =
          Json.of(Map.of("schedules", handlers.schedules().stream().map(Schedule::entry).toList()));
      return new TaskResponse(
          200, Map.of("Outrider-Probe", "1", "Content-Type", "application/json"), body);
    }
    String types = handlers.types().stream().map(type -> type + "\n").collect(Collectors.joining());
    return new TaskResponse(200, recognized, types);
  }

  private TaskResponse cancel(Map<String, String> headers) {
    try {
      signatures.verifyOptions("outrider-cancel", headers::get);
    } catch (InvalidSignatureException e) {
      return TaskResponse.refusal(401, e.getMessage());
    }
    TaskContext task = running.find(WebhookVerifier.decode(headers.get("Webhook-Id")));
    if (task == null) {
      return TaskResponse.refusal(404, "this task is not running in this process");
    }
    task.cancel();
    return new TaskResponse(204, Map.of(), "");
  }

  static TaskContext contextOf(Map<String, String> received) {
    var headers = new TreeMap<String, String>(String.CASE_INSENSITIVE_ORDER);
    received.forEach((name, value) -> headers.put(name, WebhookVerifier.decode(value)));
    String attempt = headers.getOrDefault("Outrider-Attempt", "");
    String encodedId = headers.getOrDefault("Outrider-Aggregate-Id-Encoded", "");
    return new TaskContext(
        headers.getOrDefault("Webhook-Id", ""),
        headers.getOrDefault("Outrider-Type", ""),
        encodedId.isEmpty()
            ? headers.getOrDefault("Outrider-Aggregate-Id", "")
            : StringUtils.uriDecode(encodedId, StandardCharsets.UTF_8),
        attempt.matches("[0-9]{1,9}") ? Integer.parseInt(attempt) : 1,
        headers);
  }
}
