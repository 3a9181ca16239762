package dev.outrider;

import java.lang.reflect.Type;
import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/**
 * Converts payloads to and from bytes. The default uses the application's Jackson mapper; declare a
 * bean of this type to use another library.
 */
public interface PayloadCodec {
  /**
   * Serializes a value.
   *
   * @throws IllegalArgumentException if the value cannot be serialized
   */
  byte[] serialize(Object value);

  /**
   * Deserializes a value of a type, which may be generic.
   *
   * @throws IllegalArgumentException if the bytes do not represent a value of the type
   */
  @Nullable Object deserialize(byte[] bytes, Type type);

  /**
   * Describes a payload that has an unknown field and also lacks a primitive one without a default,
   * as after a field was renamed. A task's handler does not run with such a payload.
   *
   * @return a description that names both fields, or null for any other payload, even an invalid
   *     one. The default implementation always returns null.
   */
  default @Nullable String findRenamedField(byte[] bytes, Type type) {
    return null;
  }

  /** Returns byte arrays unchanged and strings as UTF-8, and serializes other values. */
  default byte[] encode(Object payload) {
    if (payload instanceof byte[] bytes) {
      return bytes;
    }
    if (payload instanceof String text) {
      return text.getBytes(StandardCharsets.UTF_8);
    }
    return serialize(payload);
  }

  /** Reverses {@link #encode}. */
  default @Nullable Object decode(byte[] bytes, Type type) {
    if (type == byte[].class) {
      return bytes;
    }
    if (type == String.class) {
      return new String(bytes, StandardCharsets.UTF_8);
    }
    return deserialize(bytes, type);
  }
}
