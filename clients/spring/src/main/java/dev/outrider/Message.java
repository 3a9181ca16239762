package dev.outrider;

import dev.outrider.internal.Proxies;
import dev.outrider.internal.TypeNames;
import java.lang.reflect.Modifier;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.Collections;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.springframework.lang.CheckReturnValue;

/**
 * The options that events and tasks share. A message is immutable: each option returns a copy.
 *
 * <p>A byte array or string payload is stored as it is. The {@link PayloadCodec} converts other
 * payloads when the message is stored.
 *
 * @param <T> the kind of message
 */
public abstract sealed class Message<T extends Message<T>> permits Event, Task {
  /** The start of the generated toString() of a record, or of a Kotlin or Lombok class. */
  private static final Pattern GENERATED_TEXT = Pattern.compile("(?U)[\\w.$]+[\\[(]\\w+=");

  final Fields fields;

  Message(Fields fields) {
    this.fields = fields;
  }

  /** Sets the ID. The default is a new UUIDv7. */
  @CheckReturnValue
  public T id(UUID id) {
    return with(copy -> copy.id = id);
  }

  /** Adds a header. Names that Outrider sets itself, such as "id" and "type", are refused. */
  @CheckReturnValue
  public T header(String name, String value) {
    return headers(Collections.singletonMap(name, value));
  }

  /** Adds headers. */
  @CheckReturnValue
  public T headers(Map<String, String> headers) {
    var merged = new TreeMap<>(fields.headers);
    merged.putAll(headers);
    return with(copy -> copy.headers = Collections.unmodifiableMap(merged));
  }

  /** Sets the version of the payload's schema, which is sent as the header schema_version. */
  @CheckReturnValue
  public T schemaVersion(String version) {
    return header("schema_version", version);
  }

  /** Sets the payload's media type. The default is application/json. */
  @CheckReturnValue
  public T contentType(String contentType) {
    return with(copy -> copy.contentType = contentType);
  }

  /** Sets the W3C trace context. The default is the current trace. */
  @CheckReturnValue
  public T traceparent(String traceparent) {
    return with(copy -> copy.traceparent = traceparent);
  }

  /** Delays delivery, by the database's clock. Cannot be combined with availableAt. */
  @CheckReturnValue
  public T delay(Duration delay) {
    return with(copy -> copy.delay = delay);
  }

  /** Sets the earliest time of delivery. Cannot be combined with delay. */
  @CheckReturnValue
  public T availableAt(Instant time) {
    return with(copy -> copy.availableAt = time);
  }

  public String getType() {
    return fields.type;
  }

  /** Reports whether the type comes from the payload's class. */
  public boolean isTypeDerived() {
    return fields.typeDerived;
  }

  public @Nullable Object getPayload() {
    return fields.payload;
  }

  public @Nullable UUID getId() {
    return fields.id;
  }

  public Map<String, String> getHeaders() {
    return fields.headers;
  }

  public @Nullable String getContentType() {
    return fields.contentType;
  }

  public @Nullable String getTraceparent() {
    return fields.traceparent;
  }

  public Duration getDelay() {
    return fields.delay;
  }

  public @Nullable Instant getAvailableAt() {
    return fields.availableAt;
  }

  abstract T copy(Fields changed);

  private T with(Consumer<Fields> change) {
    var changed = new Fields(fields);
    change.accept(changed);
    return copy(changed);
  }

  /** Returns the default type: the type that an application's class names. */
  static String typeOf(Object payload, String alternative) {
    Class<?> type =
        Objects.requireNonNull(payload, "payload is null") instanceof Enum<?> constant
            ? constant.getDeclaringClass()
            : Proxies.unwrap(payload).getClass();
    String name = type.getName();
    if (type.isArray() || type.isAnonymousClass() || type.isSynthetic()
        || payload instanceof Map || payload instanceof Iterable || payload instanceof Message
        || name.startsWith("java.") || name.startsWith("kotlin.")) {
      throw new IllegalArgumentException(
          "a payload of " + type.getTypeName() + " does not name a type: use " + alternative);
    }
    return TypeNames.of(type);
  }

  /** Converts an identifier to text, and refuses text that would differ between instances. */
  static String identifier(String field, @Nullable Object value) {
    if (value == null) {
      throw new IllegalArgumentException(field + " is null; save the entity first to get its ID");
    }
    String text = value.toString();
    if (text.indexOf('@') > 0 && text.startsWith(value.getClass().getName() + "@")) {
      throw new IllegalArgumentException(
          field + " is a " + value.getClass().getTypeName()
              + " without toString(): pass a string, number or UUID");
    }
    if (isWrapper(value, text)) {
      throw new IllegalArgumentException(
          field + " is a " + value.getClass().getTypeName() + ", which wraps the value: pass the"
              + " value itself, or the wrapper's toString() to keep the keys of existing rows");
    }
    return text;
  }

  /** A composite key has several fields, and no plain value that another caller could pass. */
  private static boolean isWrapper(Object value, String text) {
    Class<?> type = value.getClass();
    if (type.getName().startsWith("java.")) {
      return type.getName().startsWith("java.util.Optional");
    }
    return GENERATED_TEXT.matcher(text).lookingAt()
        && Arrays.stream(type.getDeclaredFields())
            .filter(field -> !Modifier.isStatic(field.getModifiers()))
            .count() == 1;
  }

  /** Changed only between its creation and the creation of the message that holds it. */
  static final class Fields {
    final String type;
    final @Nullable Object payload;
    boolean typeDerived;
    @Nullable UUID id;
    Map<String, String> headers = Map.of();
    @Nullable String contentType;
    @Nullable String traceparent;
    Duration delay = Duration.ZERO;
    @Nullable Instant availableAt;

    Fields(String type, @Nullable Object payload) {
      this.type = Objects.requireNonNull(type, "type is null");
      this.payload = payload == null ? null : Proxies.unwrap(payload);
    }

    Fields(Fields other) {
      this(other.type, other.payload);
      typeDerived = other.typeDerived;
      id = other.id;
      headers = other.headers;
      contentType = other.contentType;
      traceparent = other.traceparent;
      delay = other.delay;
      availableAt = other.availableAt;
    }
  }
}
