package dev.outrider.internal;

import dev.outrider.Batch;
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
  private final BiConsumer<Message<?>, byte[]> recipientCheck;

  /** Creates an encoder. With {@code jsonOnly}, it refuses payloads that are not JSON. */
  public RowEncoder(
      PayloadCodec codec, Limits limits, boolean jsonOnly,
      Supplier<@Nullable String> currentTrace, BiConsumer<Message<?>, byte[]> recipientCheck) {
    this.codec = codec;
    this.limits = limits;
    this.jsonOnly = jsonOnly;
    this.currentTrace = currentTrace;
    this.recipientCheck = recipientCheck;
  }

  /** Converts all events, or refuses the first invalid one. */
  public List<Row<Event>> events(Collection<Event> events) {
    var rows = new ArrayList<Row<Event>>(events.size());
    String trace = trace();
    for (Event event : events) {
      var check = new Checks("event", rows.size(), limits);
      check.event(event);
      String key = event.isUnordered() ? "" : emptyToNull(event.getKey());
      rows.add(row(event, key, null, null, trace, check));
    }
    return rows;
  }

  /** Converts all tasks, or refuses the first invalid one. */
  public List<Row<Task>> tasks(Collection<Task> tasks) {
    return tasks(tasks, null);
  }

  private List<Row<Task>> tasks(Collection<Task> tasks, @Nullable String batch) {
    var rows = new ArrayList<Row<Task>>(tasks.size());
    String trace = trace();
    for (Task task : tasks) {
      rows.add(task(task, batch, trace, new Checks("task", rows.size(), limits)));
    }
    return rows;
  }

  /** Converts the members of a batch. Those that are added later need member keys. */
  public List<Row<Task>> members(String batch, Collection<Task> tasks, boolean needKeys) {
    List<Row<Task>> rows = tasks(tasks, batchName(batch));
    for (int i = 0; needKeys && i < rows.size(); i++) {
      if (rows.get(i).memberKey() == null) {
        throw new Checks("task", i, limits).refuse(
            "memberKey", "is required; use a key that is the same if the caller runs again", null);
      }
    }
    return rows;
  }

  /** Returns a batch's name if it is valid. */
  public String batchName(String name) {
    new Checks("batch", -1, limits).batchText("name", name);
    return name;
  }

  /** Checks the options of a batch, and converts the task that follows it, if it has one. */
  public @Nullable Row<Task> follower(Batch batch) {
    if (batch.getParent() != null) {
      var check = new Checks("batch", -1, limits);
      check.batchText("parent", batch.getParent());
      if (batch.getThen() == null) {
        throw check.refuse("parent", "requires then(task)", null);
      }
    }
    if (batch.getThen() == null) {
      return null;
    }
    var check = new Checks("the task that follows the batch", -1, limits);
    Row<Task> row = task(batch.getThen(), null, trace(), check);
    check.follower(row);
    return row;
  }

  private Row<Task> task(Task task, @Nullable String batch, @Nullable String trace, Checks check) {
    check.task(task);
    String memberKey = emptyToNull(task.getMemberKey());
    if (memberKey != null) {
      if (batch == null) {
        throw check.refuse("memberKey", "is only for a member in enqueueBatch or addToBatch", null);
      }
      check.batchText("memberKey", memberKey);
    }
    return row(task, emptyToNull(task.getUniqueKey()), batch, memberKey, trace, check);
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
      T message, @Nullable String key, @Nullable String batch, @Nullable String memberKey,
      @Nullable String trace, Checks check) {
    UUID id = message.getId();
    String contentType = emptyToNull(message.getContentType());
    var row = new Row<>(
        message,
        id == null ? IdGenerator.PROCESS.next(Instant.now()) : id,
        key,
        payload(message.getPayload(), check),
        contentType == null ? Row.DEFAULT_CONTENT_TYPE : contentType,
        headers(message, trace),
        check.delayMicros(message),
        check.availableAt(message),
        batch,
        memberKey);
    if (row.payload() != null) {
      try {
        recipientCheck.accept(message, row.payload());
      } catch (InvalidMessageException e) {
        throw check.refuseWith(e.getField(), e.getMessage(), e.getCause());
      }
    }
    return row;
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
