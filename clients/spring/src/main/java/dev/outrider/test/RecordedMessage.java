package dev.outrider.test;

import dev.outrider.PayloadCodec;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Arrays;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/** An event or task as it was stored. */
public abstract sealed class RecordedMessage permits RecordedEvent, RecordedTask {
  record Fields(
      @Nullable UUID id,
      String type,
      byte @Nullable [] payload,
      String contentType,
      Map<String, String> headers,
      @Nullable Instant availableAt,
      PayloadCodec codec) {}

  private final Fields fields;

  RecordedMessage(Fields fields) {
    this.fields = fields;
  }

  /** Returns the ID, which is null only for a row that plain SQL inserted on MySQL. */
  public @Nullable UUID getId() {
    return fields.id();
  }

  public String getType() {
    return fields.type();
  }

  public String getContentType() {
    return fields.contentType();
  }

  /** Returns the headers, including schema_version and traceparent. */
  public Map<String, String> getHeaders() {
    return fields.headers();
  }

  /** Returns the earliest time of delivery, or null if there is no delay. */
  public @Nullable Instant getAvailableAt() {
    return fields.availableAt();
  }

  /** Decodes the payload. {@code byte[]} and {@code String} return it as it is stored. */
  public <T> T payload(Class<T> type) {
    byte[] bytes = Objects.requireNonNull(fields.payload(), "the message has no payload");
    return type.cast(Objects.requireNonNull(fields.codec().decode(bytes, type), "null payload"));
  }

  /** Compares the encoded form first, so that the payload's class needs no equals method. */
  boolean hasPayload(@Nullable Object expected) {
    byte[] stored = fields.payload();
    if (expected == null || stored == null) {
      return expected == null && stored == null;
    }
    Class<?> type = expected instanceof Map ? Map.class : expected.getClass();
    try {
      return Arrays.equals(stored, fields.codec().encode(expected))
          || expected.equals(fields.codec().decode(stored, type));
    } catch (IllegalArgumentException e) {
      return false;
    }
  }

  Fields fieldsAt(@Nullable Instant availableAt) {
    return new Fields(
        fields.id(), fields.type(), fields.payload(), fields.contentType(), fields.headers(),
        availableAt, fields.codec());
  }

  String payloadText() {
    return fields.payload() == null ? "" : new String(fields.payload(), StandardCharsets.UTF_8);
  }
}
