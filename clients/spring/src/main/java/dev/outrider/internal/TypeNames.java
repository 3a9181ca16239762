package dev.outrider.internal;

import dev.outrider.MessageType;
import org.springframework.core.annotation.AnnotationUtils;

/** Derives the event or task type from a payload's class. */
public final class TypeNames {
  private TypeNames() {}

  /** Returns the class's {@link MessageType}, or else its simple name. */
  public static String of(Class<?> payloadClass) {
    MessageType declared = AnnotationUtils.findAnnotation(payloadClass, MessageType.class);
    if (declared == null) {
      return payloadClass.getSimpleName();
    }
    if (declared.value().isBlank()) {
      throw new IllegalArgumentException(
          "the @MessageType of " + payloadClass.getName() + " is empty");
    }
    return declared.value();
  }
}
