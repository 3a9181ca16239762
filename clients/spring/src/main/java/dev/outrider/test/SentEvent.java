package dev.outrider.test;

import dev.outrider.PayloadCodec;
import dev.outrider.json.PayloadCodecs;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;

/** An event as a destination would have received it. */
public final class SentEvent {
  private static final PayloadCodec LINES = PayloadCodecs.standalone();

  private final Map<?, ?> fields;
  private final byte[] payload;
  private final PayloadCodec codec;

  /** Reads a message of the child. */
  SentEvent(String line, PayloadCodec codec) {
    this.codec = codec;
    fields = (Map<?, ?>) Objects.requireNonNull(
        LINES.deserialize(line.getBytes(StandardCharsets.UTF_8), Map.class));
    payload = Base64.getDecoder().decode(field("payload_base64"));
  }

  private String field(String name) {
    return Objects.toString(fields.get(name), "");
  }

  /** Returns the target, such as the topic. */
  public String getTo() {
    return field("to");
  }

  public String getId() {
    return field("id");
  }

  public String getType() {
    return field("type");
  }

  /** Returns the key that orders the event. It is empty for an unordered event. */
  public String getKey() {
    return field("key");
  }

  /** Returns the event's own headers. */
  public Map<String, String> getHeaders() {
    var headers = new TreeMap<String, String>();
    if (fields.get("headers") instanceof Map<?, ?> given) {
      given.forEach((name, value) -> headers.put(name.toString(), value.toString()));
    }
    return headers;
  }

  /** Decodes the payload. {@code byte[]} and {@code String} return JSON without extra spaces. */
  public <T> T payload(Class<T> type) {
    return type.cast(Objects.requireNonNull(codec.decode(payload, type), "null payload"));
  }

  @Override
  public String toString() {
    return getType() + " to " + getTo() + " " + new String(payload, StandardCharsets.UTF_8);
  }
}
