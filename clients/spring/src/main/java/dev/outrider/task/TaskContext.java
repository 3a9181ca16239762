package dev.outrider.task;

import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.springframework.util.StringUtils;

/**
 * Describes one attempt to run a task. The signature covers the ID, the type and the aggregate ID.
 *
 * @param id the same on every attempt; use it as an idempotency key
 * @param type the task type; empty if an adopted table has none
 * @param aggregateId the unique key, or an adopted table's aggregate ID; empty if there is none
 * @param attempt the attempt number, from 1
 * @param headers the request headers, which include the task's own; names ignore case
 */
public record TaskContext(
    String id, String type, String aggregateId, int attempt, Map<String, String> headers) {
  private static final String MAX_ATTEMPTS = "Outrider-Max-Attempts";
  private static final String BATCH = "Outrider-Batch";

  /** Copies the headers. */
  public TaskContext {
    headers = headers instanceof AttemptHeaders ? headers : new AttemptHeaders(headers);
  }

  /** Returns the first attempt of a new task, for {@link TaskHandlers#run}. */
  public static TaskContext of(String type) {
    return new TaskContext(UUID.randomUUID().toString(), type, "", 1, Map.of());
  }

  /** Returns a copy with another aggregate ID. */
  public TaskContext withAggregateId(String aggregateId) {
    return new TaskContext(id, type, aggregateId, attempt, headers);
  }

  /** Returns a copy with another attempt number and limit, for {@link TaskHandlers#run}. */
  public TaskContext withAttempt(int attempt, int maxAttempts) {
    return new TaskContext(
        id, type, aggregateId, attempt, headersWith(MAX_ATTEMPTS, Integer.toString(maxAttempts)));
  }

  /** Returns a copy that is a member of a batch, for {@link TaskHandlers#run}. */
  public TaskContext withBatch(String batch) {
    String encoded = URLEncoder.encode(batch, StandardCharsets.UTF_8).replace("+", "%20");
    return new TaskContext(id, type, aggregateId, attempt, headersWith(BATCH, encoded));
  }

  /** Returns a copy for which {@link TaskHandlers#run} calls the type's {@link OnTaskFailed}. */
  public TaskContext withFailure(TaskFailure failure) {
    return new TaskContext(id, type + TaskFailure.TYPE_SUFFIX, failure.id(), attempt,
        headersWith(TaskFailure.HEADER, failure.header()));
  }

  private Map<String, String> headersWith(String name, String value) {
    var changed = new TreeMap<String, String>(String.CASE_INSENSITIVE_ORDER);
    changed.putAll(headers);
    changed.put(name, value);
    return changed;
  }

  /** Returns the name of the batch of which the task is a member, or an empty string. */
  public String batch() {
    return StringUtils.uriDecode(headers.getOrDefault(BATCH, ""), StandardCharsets.UTF_8);
  }

  /**
   * Returns the number of attempts after which the task fails. Workers of earlier releases send
   * none.
   */
  public OptionalInt maxAttempts() {
    int limit = (int) ((AttemptHeaders) headers).number(MAX_ATTEMPTS, 9).orElse(0);
    return limit > 0 ? OptionalInt.of(limit) : OptionalInt.empty();
  }

  /**
   * Reports whether the task becomes FAILED if this attempt fails. It is false if {@link
   * #maxAttempts} is unknown. To act on a failure, use {@link OnTaskFailed}.
   */
  public boolean isLastAttempt() {
    OptionalInt limit = maxAttempts();
    return limit.isPresent() && attempt >= limit.getAsInt();
  }

  /** Returns the payload's schema version, or an empty string if the task has none. */
  public String schemaVersion() {
    return headers.getOrDefault("Outrider-Schema-Version", "");
  }

  /**
   * Returns when the worker stops waiting for the response, by its clock. Workers of earlier
   * releases send no deadline.
   */
  public Optional<Instant> deadline() {
    OptionalLong millis = ((AttemptHeaders) headers).number("Outrider-Deadline", 14);
    return millis.isPresent()
        ? Optional.of(Instant.ofEpochMilli(millis.getAsLong()))
        : Optional.empty();
  }

  /**
   * Reports whether the worker has asked the handler to stop. No thread is interrupted. If the
   * handler then throws, the task is canceled; if it returns normally, the task is complete.
   */
  public boolean isCanceled() {
    return ((AttemptHeaders) headers).canceled;
  }

  /**
   * Records what this attempt has used of the worker's {@code cost}, whatever its outcome. Several
   * reports add up. One that is not a number from 0 to 1e15 is ignored and logged.
   */
  public void reportCost(@Nullable Number cost) {
    ((AttemptHeaders) headers).cost.add(id, cost);
  }

  /** Returns the sum of the valid reports, as a test needs it after {@link TaskHandlers#run}. */
  public OptionalDouble reportedCost() {
    return ((AttemptHeaders) headers).cost.total();
  }

  void cancel() {
    ((AttemptHeaders) headers).canceled = true;
  }

  /** Omits the headers, because they contain the signature and may contain credentials. */
  @Override
  public String toString() {
    return "task " + id + " (type \"" + type + "\", attempt " + attempt + ")";
  }
}
