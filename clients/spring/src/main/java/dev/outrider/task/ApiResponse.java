package dev.outrider.task;

import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.springframework.util.ClassUtils;

/**
 * The parts of an API's response that decide an outcome.
 *
 * <p>HTTP clients are optional, so their exceptions are recognized by their accessors. The names
 * are those of Spring's RestClient and WebClient, of Feign, and of OpenAI's and Anthropic's SDKs.
 */
record ApiResponse(int status, @Nullable String retryAfter, String body) {
  private static final String RETRY_AFTER = "Retry-After";

  static ApiResponse of(int status, @Nullable Object headers, @Nullable Object body) {
    return new ApiResponse(status, retryAfterIn(headers), Objects.toString(body, ""));
  }

  /** Returns the response that an exception carries, or null. */
  static @Nullable ApiResponse in(Throwable error) {
    Object status = get(error, List.of("getStatusCode", "statusCode", "status"));
    if (status != null && !(status instanceof Integer)) {
      status = get(status, List.of("value"));
    }
    if (!(status instanceof Integer code) || code < 100 || code > 999) {
      return null;
    }
    Object body = get(error, List.of("getResponseBodyAsString", "contentUTF8", "body"));
    return of(code,
        get(error, List.of("getResponseHeaders", "getHeaders", "responseHeaders", "headers")),
        body == null ? messageInPlaceOfBody(error) : body);
  }

  /** The message of Stripe's exception lacks the type of the API's error. */
  private static @Nullable String messageInPlaceOfBody(Throwable error) {
    Object details = get(error, List.of("getStripeError"));
    Object type = details == null ? null : get(details, List.of("getType"));
    return type == null ? error.getMessage() : type + ": " + error.getMessage();
  }

  private static @Nullable String retryAfterIn(@Nullable Object headers) {
    Object value = switch (headers) {
      case null -> null;
      case Map<?, ?> map -> map.entrySet().stream()
          .filter(header -> RETRY_AFTER.equalsIgnoreCase(String.valueOf(header.getKey())))
          .findFirst().map(Map.Entry::getValue).orElse(null);
      default -> get(headers, List.of("getFirst", "values"), RETRY_AFTER);
    };
    if (value instanceof Collection<?> values) {
      value = values.isEmpty() ? null : values.iterator().next();
    }
    return Objects.toString(value, null);
  }

  /** Calls the first of the methods that exists. Returns null if there is none, or if it fails. */
  private static @Nullable Object get(Object target, List<String> names, Object... arguments) {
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
