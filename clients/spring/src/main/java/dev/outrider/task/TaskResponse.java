package dev.outrider.task;

import dev.outrider.TaskStatus;
import dev.outrider.internal.Json;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CodingErrorAction;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.OptionalDouble;

/** The response to a task request. The worker stores the body as the task's error or result. */
record TaskResponse(int status, Map<String, String> headers, String body) {
  static final TaskResponse RUNNING = new TaskResponse(429, Map.of("Outrider-Refusal", "running"),
      "an earlier attempt of this task, or a task with its unique key, is still running");
  static final TaskResponse NO_CONTENT = new TaskResponse(204, Map.of(), "");
  static final TaskResponse STOPPING = refusal(503, "the application is shutting down");
  static final TaskResponse INTERRUPTED = new TaskResponse(503,
      Map.of("Outrider-Refusal", "interrupted"), "the application's shutdown interrupted the task");

  private static final int MAX_RESULT_BYTES = 1 << 20; // the worker refuses a longer response
  private static final int MAX_CAUSES = 50;

  static TaskResponse refusal(int status, String message) {
    return new TaskResponse(status, Map.of(), message);
  }

  static TaskResponse tooLarge(int maxBody) {
    return refusal(
        413, "the body has more than " + maxBody + " bytes; see outrider.tasks.max-body");
  }

  static TaskResponse of(TaskOutcome outcome) {
    return switch (outcome.kind()) {
      case COMPLETE -> completion(outcome.message());
      case RETRY -> new TaskResponse(500, waitHeaders(outcome), describeFailure(outcome));
      case DEFER -> new TaskResponse(429, waitHeaders(outcome), outcome.message());
      case FAIL -> refusal(422, outcome.message());
    };
  }

  /** Outrider recognizes the first words. The root cause is next: columns cut the rest. */
  private static String describeFailure(TaskOutcome outcome) {
    Throwable thrown = outcome.cause();
    if (thrown == null || !outcome.message().equals(thrown.toString())) {
      return outcome.message();
    }
    Throwable root = thrown;
    for (int i = 0; i < MAX_CAUSES && root.getCause() != null; i++) {
      root = root.getCause();
    }
    return "the handler threw an exception: " + root
        + (root == thrown ? "" : "; wrapped in " + thrown);
  }

  private static String truncate(String text, int maxBytes) {
    if (text.length() <= maxBytes / 3 || text.getBytes(StandardCharsets.UTF_8).length <= maxBytes) {
      return text;
    }
    CharBuffer chars = CharBuffer.wrap(text);
    StandardCharsets.UTF_8.newEncoder().onMalformedInput(CodingErrorAction.REPLACE)
        .encode(chars, ByteBuffer.allocate(maxBytes - TaskStatus.TRUNCATED_MARK.length()), true);
    return text.substring(0, chars.position()) + TaskStatus.TRUNCATED_MARK;
  }

  private static Map<String, String> waitHeaders(TaskOutcome outcome) {
    var headers = new HashMap<>(WaitHeaders.of(outcome));
    Duration delay = outcome.delay();
    if (delay != null) {
      long roundedUp = delay.getSeconds() + (delay.getNano() > 0 ? 1 : 0);
      String seconds = Long.toString(Math.max(1, roundedUp));
      headers.putAll(Map.of(WaitHeaders.RETRY_AFTER, seconds, "Outrider-Delay", seconds));
    }
    return headers;
  }

  private static TaskResponse completion(String result) {
    if (result.isEmpty()) {
      return NO_CONTENT;
    }
    return new TaskResponse(
        200, Map.of("Outrider-Result-In", "body"), truncate(result, MAX_RESULT_BYTES));
  }

  TaskResponse withCost(OptionalDouble cost) {
    if (cost.isEmpty()) {
      return this;
    }
    var all = new HashMap<>(headers);
    all.put("Outrider-Cost", Double.toString(cost.getAsDouble()));
    return new TaskResponse(status, all, body);
  }

  /** Returns the line that answers a call on the channel. The child requires its first member. */
  String asReplyTo(long call) {
    var line = new StringBuilder("{\"reply\":").append(call).append(",\"status\":").append(status);
    if (!headers.isEmpty()) {
      var lowerCase = new HashMap<String, String>();
      headers.forEach((name, value) -> lowerCase.put(name.toLowerCase(Locale.ROOT), value));
      line.append(",\"headers\":").append(Json.object(lowerCase));
    }
    if (body != null && !body.isEmpty()) { // a handler can pass on an exception's null message
      line.append(",\"body\":").append(Json.quoted(truncate(body, MAX_RESULT_BYTES)));
    }
    return line.append('}').toString();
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
