package dev.outrider.task;

import dev.outrider.internal.Json;
import io.micrometer.observation.ObservationRegistry;
import java.io.IOException;
import java.io.InputStream;
import java.util.HashMap;
import java.util.Map;

/** Authenticates and decodes the HTTP requests of a worker, independently of the HTTP server. */
final class TaskProtocol {
  private final TaskHandlers handlers;
  private final WebhookVerifier signatures;
  private final int maxBody;
  private final TaskDispatcher dispatcher;

  TaskProtocol(
      TaskHandlers handlers, WebhookVerifier signatures, int maxBody,
      ObservationRegistry observations) {
    this.handlers = handlers;
    this.signatures = signatures;
    this.maxBody = maxBody;
    dispatcher = new TaskDispatcher(handlers, observations);
  }

  RunningTasks running() {
    return dispatcher.running();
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
      return TaskResponse.of(Reply.tooLarge(maxBody));
    }
    try {
      signatures.verifyTask(headers::get, body);
    } catch (InvalidSignatureException e) {
      return TaskResponse.refusal(401, e.getMessage());
    }
    return TaskResponse.of(dispatcher.run(decode(headers), body, Runnable::run).join());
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
    return new TaskResponse(200, recognized, dispatcher.listTypes());
  }

  private TaskResponse cancel(Map<String, String> headers) {
    try {
      signatures.verifyOptions("outrider-cancel", headers::get);
    } catch (InvalidSignatureException e) {
      return TaskResponse.refusal(401, e.getMessage());
    }
    return dispatcher.cancel(WebhookVerifier.decode(headers.get("Webhook-Id")))
        ? TaskResponse.of(Reply.DONE)
        : TaskResponse.refusal(404, "this task is not running in this process");
  }

  static Map<String, String> decode(Map<String, String> received) {
    var headers = new HashMap<String, String>();
    received.forEach((name, value) -> headers.put(name, WebhookVerifier.decode(value)));
    return headers;
  }
}
