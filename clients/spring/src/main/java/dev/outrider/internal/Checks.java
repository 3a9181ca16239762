package dev.outrider.internal;

import dev.outrider.Event;
import dev.outrider.InvalidMessageException;
import dev.outrider.Limits;
import dev.outrider.Message;
import dev.outrider.Task;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * Refuses a message that cannot be stored or delivered. The Go package has the same rules,
 * except that it accepts tasks which HTTP cannot carry.
 */
record Checks(String kind, int index, Limits limits) {
  private static final List<String> RESERVED_HEADERS =
      List.of("id", "type", "aggregate_type", "aggregate_id", "content_type", "created_at",
          "traceparent", "sequence");
  private static final String NOT_HTTP =
      "has a control character, or a space at either end, which HTTP cannot carry";
  private static final UUID NIL = new UUID(0, 0);
  private static final Instant EARLIEST = Instant.parse("0001-01-01T00:00:00Z");
  private static final Instant LATEST = Instant.parse("9999-12-31T23:59:59.999999Z");
  private static final Duration LONGEST_DELAY = Duration.ofNanos(Long.MAX_VALUE);
  private static final int MAX_TASK_CHARACTERS = 255;

  void event(Event event) {
    required("aggregateType", event.getAggregateType(), "max-type", limits.maxType());
    required("aggregateId", event.getAggregateId(), "max-key", limits.maxKey());
    message(event);
    String key = event.getKey();
    if (event.isUnordered() && key != null && !key.isEmpty()) {
      throw refuse("key", "cannot be combined with unordered()", null);
    }
    size("key", text("key", key), "max-key", limits.maxKey());
  }

  void task(Task task) {
    message(task);
    taskColumn("type", task.getType());
    taskColumn("contentType", task.getContentType());
    taskColumn("uniqueKey", task.getUniqueKey());
    taskColumn("group", task.getGroup());
    if (task.getPriority() < Short.MIN_VALUE || task.getPriority() > Short.MAX_VALUE) {
      throw refuse("priority", "is not between -32768 and 32767", null);
    }
    httpValue("type", task.getType());
    httpValue("contentType", task.getContentType());
    task.getHeaders().forEach(this::httpHeader);
    if (task.isOnce() && text("uniqueKey", task.getUniqueKey()) == 0) {
      throw refuse("once", "requires unique(key)", null);
    }
  }

  /** Checks a batch's name or a member key. MySQL ignores trailing spaces in comparisons. */
  void batchText(String field, String value) {
    taskColumn(field, value);
    if (value.isEmpty() || value.endsWith(" ")) {
      throw refuse(field, "is empty or ends with a space", null);
    }
  }

  /** Refuses the options that could delay the task after a batch, or drop it as a duplicate. */
  void follower(Row<Task> row) {
    String option = row.key() != null ? "uniqueKey"
        : row.delayMicros() > 0 ? "delay" : row.availableAt() != null ? "availableAt" : null;
    if (option != null) {
      throw refuse(option, "cannot be used: this task is enqueued once, when the batch ends", null);
    }
  }

  /** Returns the delay, rounded up to microseconds. */
  long delayMicros(Message<?> message) {
    Duration delay = message.getDelay();
    if (delay.isZero()) {
      return 0;
    }
    if (delay.isNegative() || delay.compareTo(LONGEST_DELAY) > 0) {
      throw refuse("delay", "is negative or longer than 292 years", null);
    }
    if (message.getAvailableAt() != null) {
      throw refuse("delay", "cannot be combined with availableAt", null);
    }
    return (delay.toNanos() - 1) / 1000 + 1;
  }

  /** Returns the earliest time of delivery, rounded up to microseconds. */
  @Nullable Instant availableAt(Message<?> message) {
    Instant time = message.getAvailableAt();
    if (time != null && (time.isBefore(EARLIEST) || time.isAfter(LATEST))) {
      throw refuse("availableAt", "is not in the years 1 to 9999", null);
    }
    return time == null ? null : time.plusNanos(999).truncatedTo(ChronoUnit.MICROS);
  }

  void size(String field, long bytes, String setting, long limit) {
    if (limit >= 0 && bytes > limit) {
      throw refuse(field, "has %d bytes, but outrider.limits.%s allows %d"
          .formatted(bytes, setting, limit), null);
    }
  }

  InvalidMessageException refuse(String field, String problem, @Nullable Throwable cause) {
    return refuseWith(field, field + " " + problem, cause);
  }

  InvalidMessageException refuseWith(String field, String message, @Nullable Throwable cause) {
    return new InvalidMessageException(
        index, field, kind + (index < 0 ? "" : " " + index) + ": " + message, cause);
  }

  private void message(Message<?> message) {
    if (NIL.equals(message.getId())) {
      throw refuse("id", "is the nil UUID; omit it to generate an ID", null);
    }
    required("type", message.getType(), "max-type", limits.maxType());
    String contentType = message.getContentType();
    size("contentType", text("contentType", contentType), "max-type", limits.maxType());
    if (contentType != null && Text.hasControl(contentType)) {
      throw refuse("contentType", "has control characters", null);
    }
    headers(message.getHeaders());
    String traceparent = message.getTraceparent();
    if (traceparent != null && !traceparent.isEmpty() && !Text.isTraceparent(traceparent)) {
      throw refuse("traceparent", "is not a W3C trace context", null);
    }
  }

  private void headers(Map<String, String> headers) {
    if (limits.maxHeaders() >= 0 && headers.size() > limits.maxHeaders()) {
      throw refuse("headers", "has %d entries, but outrider.limits.max-headers allows %d"
          .formatted(headers.size(), limits.maxHeaders()), null);
    }
    long bytes = 0;
    for (var header : headers.entrySet()) {
      String name = header.getKey();
      if (name.isEmpty() || Text.hasControl(name)) {
        throw refuse("headers", "has a name that is empty or has control characters", null);
      }
      if (RESERVED_HEADERS.contains(name.toLowerCase(Locale.ROOT))) {
        throw refuse("headers", "has the reserved name " + name + "; Outrider sets "
            + String.join(", ", RESERVED_HEADERS), null);
      }
      if (header.getValue() == null) {
        throw refuse("headers", "has a null value for %.80s".formatted(name), null);
      }
      bytes += text("headers", name) + text("headers", header.getValue());
    }
    size("headers", bytes, "max-header-bytes", limits.maxHeaderBytes());
  }

  private void required(String field, String value, String setting, int limit) {
    if (value.isEmpty()) {
      throw refuse(field, "is empty", null);
    }
    size(field, text(field, value), setting, limit);
  }

  /** A worker sends a task's type and headers as HTTP headers. */
  private void httpValue(String field, @Nullable String value) {
    if (value != null && !Text.isHeaderValue(value)) {
      throw refuse(field, NOT_HTTP, null);
    }
  }

  private void httpHeader(String name, String value) {
    if (!Text.isHeaderName(name)) {
      throw refuse("headers", "has the name %.80s, which HTTP does not allow; ".formatted(name)
          + "use ASCII letters, digits and hyphens", null);
    }
    if (!Text.isHeaderValue(value)) {
      throw refuse("headers", "has a value for %.80s that %s".formatted(name, NOT_HTTP), null);
    }
  }

  private void taskColumn(String field, @Nullable String value) {
    if (text(field, value) > MAX_TASK_CHARACTERS
        && value.codePointCount(0, value.length()) > MAX_TASK_CHARACTERS) {
      throw refuse(field, "has more than 255 characters; shorten or hash it", null);
    }
  }

  /** Returns the size in UTF-8 of a string that a text column can store. */
  private long text(String field, @Nullable String value) {
    if (value == null) {
      return 0;
    }
    long bytes = Text.utf8Length(value);
    if (bytes < 0 || value.indexOf(0) >= 0) {
      throw refuse(field, "has a NUL character or an unpaired surrogate", null);
    }
    return bytes;
  }
}
