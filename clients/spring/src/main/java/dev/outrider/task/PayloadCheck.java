package dev.outrider.task;

import dev.outrider.InvalidMessageException;
import dev.outrider.PayloadCodec;
import dev.outrider.Task;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Map;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Refuses a task that would reach the wrong handler of this application, or arrive changed. */
record PayloadCheck(Map<String, HandlerMethod> handlers, PayloadCodec codec) {
  private static final Pattern DECIMAL =
      Pattern.compile("(?<=[\\[:, -])\\d{1,40}\\.\\d{1,40}([eE][+-]?\\d{1,3})?");

  /** Checks a type that was derived from the payload's class. */
  void type(Task task) {
    if (!task.isTypeDerived()) {
      return;
    }
    Class<?> given = task.getPayload().getClass();
    HandlerMethod handler = handlers.get(task.getType());
    if (handler == null) {
      for (HandlerMethod other : handlers.values()) {
        if (!other.isForFailures() && other.isNamedAfterPayload() && other.takes(given)) {
          throw refuse("type", task.getType() + " has no handler, although " + other
              + " takes a supertype: seal the hierarchy and give each class a unique name or"
              + " @MessageType, or use Task.of(\"" + other.type() + "\", payload)", null);
        }
      }
    } else if (handler.isNamedAfterPayload() && !handler.takes(given)) {
      throw refuse("type", task.getType() + " belongs to " + handler + ", which does not take "
          + given.getName() + ": give that class its own @MessageType, or use"
          + " Task.of(type, payload)", null);
    }
  }

  /** Decodes the body as the task's handler will. */
  void payload(Task task, byte[] body) {
    HandlerMethod handler = handlers.get(task.getType());
    if (handler == null || handler.payloadType() == null) {
      return;
    }
    Object sent = task.getPayload();
    boolean changed;
    try {
      Object received = codec.decode(body, handler.payloadType());
      // Text, bytes or another class than the handler's are converted deliberately.
      boolean converted =
          sent instanceof String || sent instanceof byte[] || !handler.takes(sent.getClass());
      changed = received == null || !converted && isLossy(sent, body, received);
    } catch (IllegalArgumentException e) {
      throw refuse("payload", "cannot be decoded for " + handler + ": give the property that the"
          + " cause names a deserializer or another class, such as java.time.Duration instead of"
          + " kotlin.time.Duration", e);
    }
    if (changed) {
      throw refuse("payload", "would reach " + handler + " with lost or changed values: declare"
          + " the exact class of each property, or pass the serialized bytes", null);
    }
  }

  /** Needs no equals method. An encoding that differs between two calls allows no conclusion. */
  private boolean isLossy(Object sent, byte[] body, Object received) {
    return !sent.equals(received)
        && !Arrays.equals(normalize(body), normalize(codec.encode(received)))
        && Arrays.equals(body, codec.encode(sent));
  }

  /** Decoding can reorder the members of sets and maps, and turn 19.90 into 19.9. */
  private static char[] normalize(byte[] body) {
    char[] text = DECIMAL.matcher(new String(body, StandardCharsets.ISO_8859_1))
        .replaceAll(number -> new BigDecimal(number.group()).stripTrailingZeros().toString())
        .toCharArray();
    Arrays.sort(text);
    return text;
  }

  private static InvalidMessageException refuse(
      String field, String problem, @Nullable Throwable cause) {
    return new InvalidMessageException(0, field, field + " " + problem, cause);
  }
}
