package dev.outrider.task;

import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HexFormat;
import java.util.Map;

/** The response to a task request. The worker stores the body as the task's error message. */
record TaskResponse(int status, Map<String, String> headers, String body) {
  private static final int MAX_RESULT = 1000;
  private static final HexFormat PERCENT = HexFormat.of().withUpperCase();

  static TaskResponse refusal(int status, String message) {
    return new TaskResponse(status, Map.of(), message);
  }

  static TaskResponse of(TaskOutcome outcome) {
    return switch (outcome.kind()) {
      case COMPLETE -> new TaskResponse(204, resultHeader(outcome.message()), "");
      case RETRY -> new TaskResponse(500, delayHeader(outcome), outcome.message());
      case DEFER -> new TaskResponse(429, delayHeader(outcome), outcome.message());
      case FAIL -> refusal(422, outcome.message());
    };
  }

  private static Map<String, String> delayHeader(TaskOutcome outcome) {
    Duration delay = outcome.delay();
    if (delay == null) {
      return Map.of();
    }
    long seconds = Math.min(delay.getSeconds(), Integer.MAX_VALUE) + (delay.getNano() > 0 ? 1 : 0);
    return Map.of("Retry-After", Long.toString(Math.max(1, seconds)));
  }

  private static Map<String, String> resultHeader(String result) {
    var value = new StringBuilder();
    for (byte b : result.replaceAll("\\A +| +\\z", "").getBytes(StandardCharsets.UTF_8)) {
      value.append(b >= ' ' && b <= '~' ? Character.toString(b) : "%" + PERCENT.toHexDigits(b));
    }
    value.setLength(Math.min(value.length(), MAX_RESULT));
    return value.isEmpty() ? Map.of() : Map.of("Outrider-Result", value.toString());
  }

  void writeTo(HttpServletResponse response) throws IOException {
    response.setStatus(status);
    headers.forEach(response::setHeader);
    if (!body.isEmpty()) {
      byte[] bytes = body.getBytes(StandardCharsets.UTF_8);
      response.setContentType("text/plain; charset=utf-8");
      response.setContentLength(bytes.length);
      response.getOutputStream().write(bytes);
    }
  }
}
