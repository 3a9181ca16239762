package dev.outrider.internal;

import dev.outrider.Message;
import java.time.Instant;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * A message that passed all checks, with its defaults applied.
 *
 * @param key for an event, null means the aggregate ID and empty means unordered; for a task, the
 *     unique key
 * @param headers includes the traceparent
 * @param batch the batch of which the task is a member
 */
public record Row<T extends Message<T>>(
    T message,
    UUID id,
    @Nullable String key,
    byte @Nullable [] payload,
    String contentType,
    Map<String, String> headers,
    long delayMicros,
    @Nullable Instant availableAt,
    @Nullable String batch,
    @Nullable String memberKey) {
  public static final String DEFAULT_CONTENT_TYPE = "application/json";
}
