package dev.outrider.task;

import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;

/** The response to a task request. The worker stores the body as the task's error or result. */
record TaskResponse(int status, Map<String, String> headers, String body) {
  private static final int MAX_RESULT = 1000;

  static TaskResponse refusal(int status, String message) {
    return new TaskResponse(status, Map.of(), message);
  }

  static TaskResponse of(TaskOutcome outcome) {
    return switch (outcome.kind()) {
      case COMPLETE -> completion(outcome.message());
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
    long roundedUp = delay.getSeconds() + (delay.getNano() > 0 ? 1 : 0);
    String seconds = Long.toString(Math.max(1, roundedUp));
    return Map.of("Retry-After", seconds, "Outrider-Delay", seconds);
  }

  private static TaskResponse completion(String result) {
    if (result.isEmpty()) {
      return new TaskResponse(204, Map.of(), "");
    }
    int[] codePoints = result.codePoints().limit(MAX_RESULT).toArray();
    return new TaskResponse(
        200, Map.of("Outrider-Result-In", "body"), new String(codePoints, 0, codePoints.length));
  }

  void writeTo(HttpServletResponse response) throws IOException {
    response.setStatus(status);
    headers.forEach(response::setHeader);
    if (!body.isEmpty()) {
      byte[] bytes = body.getBytes(StandardCharsets.UTF_8);
      response.setContentType(headers.getOrDefault("Content-Type", "text/plain; charset=utf-8"));
      response.setContentLength(bytes.length);
      response.getOutputStream().write(bytes);
    }
  }
}
