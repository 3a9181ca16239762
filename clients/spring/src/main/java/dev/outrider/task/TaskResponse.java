package dev.outrider.task;

import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;

/** The HTTP response to a task request. The worker stores the body as its error or result. */
record TaskResponse(int status, Map<String, String> headers, String body) {
  static TaskResponse refusal(int status, String message) {
    return new TaskResponse(status, Map.of(), message);
  }

  /** Returns the response for an outcome. Outrider recognizes the first words of an exception. */
  static TaskResponse of(Reply reply) {
    String body = reply.kind() == Reply.Kind.THREW
        ? Reply.truncate("the handler threw an exception: " + reply.message())
        : reply.message();
    return new TaskResponse(statusOf(reply), headersOf(reply), body);
  }

  private static int statusOf(Reply reply) {
    return switch (reply.kind()) {
      case DONE -> reply.message().isEmpty() ? 204 : 200;
      case THREW, RETRY -> 500;
      case FAIL -> 422;
      case DEFER, SNOOZE, HOLD, RUNNING -> 429;
      case INTERRUPTED, UNSTARTED, NO_HANDLER -> 503;
      case TOO_LARGE -> 413;
    };
  }

  private static Map<String, String> headersOf(Reply reply) {
    Map<String, String> stated = switch (reply.kind()) {
      case DONE -> reply.message().isEmpty() ? Map.of() : Map.of("Outrider-Result-In", "body");
      case SNOOZE -> Map.of(WaitHeaders.WAIT, "task");
      case HOLD -> Map.of(WaitHeaders.WAIT, "type");
      case RUNNING -> Map.of("Outrider-Refusal", "running");
      case INTERRUPTED -> Map.of("Outrider-Refusal", "interrupted");
      default -> Map.of();
    };
    var headers = new HashMap<>(stated);
    if (reply.delay() > 0) {
      headers.put(WaitHeaders.RETRY_AFTER, Long.toString(reply.delay()));
      headers.put("Outrider-Delay", Long.toString(reply.delay()));
    } else if (reply.retryAfter() != null) {
      headers.put(WaitHeaders.RETRY_AFTER, reply.retryAfter());
    }
    if (reply.ambiguous()) {
      headers.put(WaitHeaders.AMBIGUOUS, "1");
    }
    reply.cost().ifPresent(sum -> headers.put("Outrider-Cost", Double.toString(sum)));
    return headers;
  }

  byte[] bytes() {
    return body.getBytes(StandardCharsets.UTF_8);
  }

  /** Returns the headers, with the content type of a body. */
  Map<String, String> allHeaders() {
    var all = new HashMap<>(headers);
    if (!body.isEmpty()) {
      all.putIfAbsent("Content-Type", "text/plain; charset=utf-8");
    }
    return all;
  }
}
