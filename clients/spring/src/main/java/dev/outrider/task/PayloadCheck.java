package dev.outrider.task;

import dev.outrider.InvalidMessageException;
import dev.outrider.Message;
import dev.outrider.PayloadCodec;
import dev.outrider.Task;
import java.math.BigDecimal;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Map;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Refuses a task or an event that would reach the wrong method of this application, miss the method
 * that takes its class, or arrive changed.
 *
 * @param recipients the task handlers, or the methods of one listener, by type
 */
record PayloadCheck(Map<String, ? extends Recipient> recipients, PayloadCodec codec) {
  private static final Pattern DECIMAL =
      Pattern.compile("(?<=[\\[:, -])\\d{1,40}\\.\\d{1,40}([eE][+-]?\\d{1,3})?");

  /** Checks a type that was derived from the payload's class. */
  void type(Message<?> message) {
    if (!message.isTypeDerived()) {
      return;
    }
    String type = message.getType();
    Class<?> given = message.getPayload().getClass();
    Recipient recipient = recipients.get(type);
    if (recipient == null) {
      for (Recipient other : recipients.values()) {
        if (other.selectsByClass() && other.method().takes(given)) {
          throw refuse("type", describeMissed(message, other), null);
        }
      }
    } else if (recipient.selectsByClass() && !recipient.method().takes(given)) {
      throw refuse("type", describeMisdirected(message, recipient), null);
    }
  }

  private static String describeMissed(Message<?> message, Recipient other) {
    String alternative = message instanceof Task
        ? "use Task.of(\"%s\", payload)".formatted(other.type())
        : "give the subclass its own method, or declare types = {\"%s\", \"%s\"}"
            .formatted(other.type(), message.getType());
    return ("%s has no %s, although %s takes %s, a supertype of %s: seal the hierarchy and give"
        + " each class a unique name or @MessageType, or %s").formatted(
            message.getType(), message instanceof Task ? "handler" : "listener method",
            other.method(), other.method().payloadClass().getName(),
            message.getPayload().getClass().getName(), alternative);
  }

  private static String describeMisdirected(Message<?> message, Recipient recipient) {
    String alternative = message instanceof Task
        ? "use Task.of(type, payload)"
        : "if the method should receive it, declare types = \"%s\"".formatted(message.getType());
    return ("%s belongs to %s, which takes %s and not %s: give that class its own @MessageType,"
        + " or %s").formatted(
            message.getType(), recipient.method(), recipient.method().payloadClass().getName(),
            message.getPayload().getClass().getName(), alternative);
  }

  /** Decodes the body as the method for the message's type will. */
  void payload(Message<?> message, byte[] body) {
    Recipient recipient = recipients.get(message.getType());
    if (recipient == null || recipient.method().payloadType() == null) {
      return;
    }
    PayloadMethod method = recipient.method();
    Object sent = message.getPayload();
    boolean changed;
    try {
      Object received = codec.decode(body, method.payloadType());
      // Text, bytes or another class than the handler's are converted deliberately.
      boolean converted =
          sent instanceof String || sent instanceof byte[] || !method.takes(sent.getClass());
      changed = received == null || !converted && isLossy(sent, body, received);
    } catch (IllegalArgumentException e) {
      throw refuse("payload", "cannot be decoded for " + method + ": give the property that the"
          + " cause names a deserializer or another class, such as java.time.Duration instead of"
          + " kotlin.time.Duration", e);
    }
    if (changed) {
      String alternative = message instanceof Task
          ? "pass the serialized bytes"
          : "to accept the difference, declare types = \"%s\"".formatted(message.getType());
      throw refuse("payload", "would reach " + method + " with lost or changed values: declare"
          + " the exact class of each property, or " + alternative, null);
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
