package dev.outrider.internal;

import dev.outrider.Event;
import dev.outrider.InvalidMessageException;
import dev.outrider.Limits;
import dev.outrider.Message;
import dev.outrider.PayloadCodec;
import dev.outrider.Task;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Checks events and tasks, and converts them to rows. */
public final class RowEncoder {
  private final PayloadCodec codec;
  private final Limits limits;
  private final boolean jsonOnly;
  private final Supplier<@Nullable String> currentTrace;
  private final BiConsumer<Task, byte[]> handlerCheck;

  /** Creates an encoder. With {@code jsonOnly}, it refuses payloads that are not JSON. */
  public RowEncoder(
      PayloadCodec codec, Limits limits, boolean jsonOnly,
      Supplier<@Nullable String> currentTrace, BiConsumer<Task, byte[]> handlerCheck) {
    this.codec = codec;
    this.limits = limits;
    this.jsonOnly = jsonOnly;
    this.currentTrace = currentTrace;
    this.handlerCheck = handlerCheck;
  }

  /** Converts all events, or refuses the first invalid one. */
  public List<Row<Event>> events(Collection<Event> events) {
    var rows = new ArrayList<Row<Event>>(events.size());
    String trace = trace();
    for (Event event : events) {
      var check = new Checks("event", rows.size(), limits);
      check.event(event);
      rows.add(row(event, event.isUnordered() ? "" : emptyToNull(event.getKey()), trace, check));
    }
    return rows;
  }

  /** Converts all tasks, or refuses the first invalid one. */
  public List<Row<Task>> tasks(Collection<Task> tasks) {
    var rows = new ArrayList<Row<Task>>(tasks.size());
    String trace = trace();
    for (Task task : tasks) {
      var check = new Checks("task", rows.size(), limits);
      check.task(task);
      Row<Task> row = row(task, emptyToNull(task.getUniqueKey()), trace, check);
      if (row.payload() != null) {
        checkHandler(row, rows.size());
      }
      rows.add(row);
    }
    return rows;
  }

  private void checkHandler(Row<Task> row, int index) {
    try {
      handlerCheck.accept(row.message(), row.payload());
    } catch (InvalidMessageException e) {
      throw new InvalidMessageException(
          index, e.getField(), "task " + index + ": " + e.getMessage(), e.getCause());
    }
  }

  /** Converts the task of a call that finds it by type and unique key. */
  public Row<Task> keyedTask(Task task) {
    Row<Task> row = tasks(List.of(task)).get(0);
    var check = new Checks("task", 0, limits);
    if (row.key() == null) {
      throw check.refuse("uniqueKey", "is required to find the task", null);
    }
    if (task.isOnce()) {
      throw check.refuse("once", "cannot be used to replace a task; use enqueue", null);
    }
    return row;
  }

  /** Ignores an invalid trace, such as that of a no-op tracer: the caller did not ask for it. */
  private @Nullable String trace() {
    String trace = currentTrace.get();
    return trace != null && Text.isTraceparent(trace) ? trace : null;
  }

  private <T extends Message<T>> Row<T> row(
      T message, @Nullable String key, @Nullable String trace, Checks check) {
    UUID id = message.getId();
    String contentType = emptyToNull(message.getContentType());
    return new Row<>(
        message,
        id == null ? IdGenerator.PROCESS.next(Instant.now()) : id,
        key,
        payload(message.getPayload(), check),
        contentType == null ? Row.DEFAULT_CONTENT_TYPE : contentType,
        headers(message, trace),
        check.delayMicros(message),
        check.availableAt(message));
  }

  private byte @Nullable [] payload(@Nullable Object payload, Checks check) {
    if (payload == null) {
      return null;
    }
    if (payload instanceof String text && Text.utf8Length(text) < 0) {
      throw check.refuse("payload", "has an unpaired surrogate", null);
    }
    byte[] bytes;
    try {
      bytes = codec.encode(payload);
    } catch (IllegalArgumentException e) {
      throw check.refuse("payload", "cannot be serialized", e);
    }
    check.size("payload", bytes.length, "max-payload", limits.maxPayload());
    if (jsonOnly && !Json.isValid(bytes)) {
      throw check.refuse("payload", "is not valid JSON, which the payload column requires", null);
    }
    return bytes;
  }

  private static Map<String, String> headers(Message<?> message, @Nullable String trace) {
    String given = emptyToNull(message.getTraceparent());
    if (given == null && trace == null) {
      return message.getHeaders();
    }
    var headers = new TreeMap<>(message.getHeaders());
    headers.put("traceparent", given == null ? trace : given);
    return headers;
  }

  private static @Nullable String emptyToNull(@Nullable String text) {
    return text == null || text.isEmpty() ? null : text;
  }
}
