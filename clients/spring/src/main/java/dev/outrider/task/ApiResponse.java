package dev.outrider.task;

import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.util.ClassUtils;

/**
 * The parts of an API's response that decide an outcome.
 *
 * <p>HTTP clients are optional, so their exceptions are recognized by their accessors. The names
 * are those of Spring's RestClient and WebClient, of Feign, and of the SDKs in the manual.
 */
record ApiResponse(int status, @Nullable String retryAfter, String body) {
  private static final String RETRY_AFTER = "Retry-After";
  private static final Pattern SPRING_AI_MESSAGE =
      Pattern.compile("(?:HTTP )?(\\d{3}) - (.*)", Pattern.DOTALL);

  static ApiResponse of(int status, @Nullable Object headers, @Nullable Object body) {
    return new ApiResponse(status, retryAfterIn(headers), Objects.toString(body, ""));
  }

  /** Returns the response that an exception carries, or null. */
  static @Nullable ApiResponse in(Throwable error) {
    // Azure's exception has the response in getResponse, and that of AWS in its error details.
    Object response = Stream.of(get(error, List.of("getResponse")),
            get(get(error, List.of("awsErrorDetails")), List.of("sdkHttpResponse")))
        .filter(candidate -> statusIn(candidate) != null).findFirst().orElse(error);
    Integer status = statusIn(response);
    if (status == null) {
      return inMessageOfSpringAi(error);
    }
    Object body = get(error, List.of("getResponseBodyAsString", "contentUTF8", "body"));
    return of(status,
        get(response, List.of("getResponseHeaders", "getHeaders", "responseHeaders", "headers")),
        body == null ? messageInPlaceOfBody(error) : body);
  }

  private static @Nullable Integer statusIn(@Nullable Object response) {
    for (String accessor : List.of("getStatusCode", "statusCode", "status", "code")) {
      Object status = get(response, List.of(accessor));
      if (!(status instanceof Integer)) {
        status = get(status, List.of("value"));
      }
      if (status instanceof Integer code && code >= 100 && code <= 999) {
        return code;
      }
    }
    return null;
  }

  /** The exceptions of Spring AI 1 have the status and the body only in their message. */
  private static @Nullable ApiResponse inMessageOfSpringAi(Throwable error) {
    Matcher parts = SPRING_AI_MESSAGE.matcher(String.valueOf(error.getMessage()));
    return error.getClass().getSimpleName().endsWith("TransientAiException") && parts.matches()
        ? of(Integer.parseInt(parts.group(1)), null, parts.group(2))
        : null;
  }

  /** The message of Stripe's exception lacks the type of the API's error. */
  private static @Nullable String messageInPlaceOfBody(Throwable error) {
    Object type = get(get(error, List.of("getStripeError")), List.of("getType"));
    return type == null ? error.getMessage() : type + ": " + error.getMessage();
  }

  private static @Nullable String retryAfterIn(@Nullable Object headers) {
    Object value = switch (headers) {
      case null -> null;
      case Map<?, ?> map -> map.entrySet().stream()
          .filter(header -> RETRY_AFTER.equalsIgnoreCase(String.valueOf(header.getKey())))
          .findFirst().map(Map.Entry::getValue).orElse(null);
      default -> get(headers, List.of("getFirst", "values", "getValue"), RETRY_AFTER);
    };
    if (value instanceof Collection<?> values) {
      value = values.isEmpty() ? null : values.iterator().next();
    }
    return Objects.toString(value, null);
  }

  /** Calls the first of the methods that exists. Returns null if there is none, or if it fails. */
  private static @Nullable Object get(
      @Nullable Object target, List<String> names, Object... arguments) {
    if (target == null) {
      return null;
    }
    Class<?>[] types = Arrays.stream(arguments).map(Object::getClass).toArray(Class<?>[]::new);
    for (String name : names) {
      Method method = ClassUtils.getMethodIfAvailable(target.getClass(), name, types);
      if (method != null) {
        try {
          return method.trySetAccessible() ? method.invoke(target, arguments) : null;
        } catch (ReflectiveOperationException e) {
          return null;
        }
      }
    }
    return null;
  }
}
