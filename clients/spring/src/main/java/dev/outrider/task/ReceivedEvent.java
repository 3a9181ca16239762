package dev.outrider.task;

import dev.outrider.EventContext;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** One attempt to deliver an event, and the thread that runs it. */
final class ReceivedEvent implements EventContext {
  private final Call call;
  private final byte[] body;
  private boolean abandoned;
  private @Nullable Thread thread;

  ReceivedEvent(Call call, byte[] body) {
    this.call = call;
    this.body = body;
  }

  /** Lets {@link #abandon} interrupt the current thread. Returns false if it has been called. */
  synchronized boolean enter() {
    thread = Thread.currentThread();
    return !abandoned;
  }

  /** Ensures that no interrupt reaches the thread's next call. */
  synchronized void leave() {
    thread = null;
    Thread.interrupted();
  }

  /** A further call does nothing, because it would disturb a method that is cleaning up. */
  synchronized void abandon() {
    boolean first = !abandoned;
    abandoned = true;
    if (first && thread != null) {
      thread.interrupt();
    }
  }

  @Override
  public synchronized boolean isAbandoned() {
    return abandoned;
  }

  @Override
  public String listener() {
    return call.text("listener");
  }

  @Override
  public String id() {
    return call.text("id");
  }

  @Override
  public String type() {
    return call.text("type");
  }

  @Override
  public String aggregateType() {
    return call.text("aggregate_type");
  }

  @Override
  public String aggregateId() {
    return call.text("aggregate_id");
  }

  @Override
  public String key() {
    return call.text("key");
  }

  @Override
  public Map<String, String> headers() {
    return call.headers();
  }

  @Override
  public Optional<Instant> createdAt() {
    String time = call.text("created_at");
    return time.isEmpty() ? Optional.empty() : Optional.of(OffsetDateTime.parse(time).toInstant());
  }

  @Override
  public String schemaVersion() {
    return call.text("schema_version");
  }

  @Override
  public String contentType() {
    return call.text("content_type");
  }

  @Override
  public int attempt() {
    return Math.clamp(call.number("attempt"), 1, Integer.MAX_VALUE);
  }

  @Override
  public int maxAttempts() {
    return Math.clamp(call.number("max_attempts"), 0, Integer.MAX_VALUE);
  }

  @Override
  public byte[] body() {
    return body;
  }

  /** Returns a header from which a tracer continues the trace, or null. */
  @Nullable String traceHeader(String name) {
    String traceparent = call.text("traceparent");
    return name.equals("traceparent") && !traceparent.isEmpty() ? traceparent : headers().get(name);
  }

  /** Omits the headers, because they may contain credentials. */
  @Override
  public String toString() {
    return "event " + id() + " (listener \"" + listener() + "\", type \"" + type() + "\", attempt "
        + attempt() + ")";
  }
}
