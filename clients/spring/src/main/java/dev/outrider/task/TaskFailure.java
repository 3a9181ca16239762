package dev.outrider.task;

import dev.outrider.internal.Json;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Describes a failed task to its {@link OnTaskFailed} method.
 *
 * @param id the ID that the failed task's handler had in its {@link TaskContext}
 * @param key the unique key; empty if there is none
 * @param group empty if there is none
 * @param batch empty if there is none
 * @param errorClass the error class of the last attempt, such as "refused" or "timeout"
 * @param error the message of the last attempt; not masked, so it can contain personal data
 * @param mayHaveRun false only if the task's only run was rejected, by {@link TaskOutcome#fail} or
 *     because the payload could not be decoded. Otherwise, the work may have taken effect.
 * @param superseded whether a newer task has taken the unique key since the failure
 * @param canceled whether the failed task has since been canceled or discarded
 */
public record TaskFailure(
    String id, String key, String group, String batch, String errorClass, String error,
    boolean mayHaveRun, boolean superseded, boolean canceled) {
  static final String HEADER = "Outrider-Failure";
  static final String TYPE_SUFFIX = ".failed";

  /** Describes a task that is neither superseded nor canceled, as for a test. */
  public TaskFailure(
      String id, String key, String group, String batch, String errorClass, String error,
      boolean mayHaveRun) {
    this(id, key, group, batch, errorClass, error, mayHaveRun, false, false);
  }

  /** Returns null if the header is missing or invalid. */
  static @Nullable TaskFailure of(TaskContext task) {
    Map<String, Object> json;
    try {
      json = Json.members(Base64.getDecoder().decode(task.headers().getOrDefault(HEADER, "")));
    } catch (IllegalArgumentException e) {
      return null;
    }
    return json.get("id") instanceof String id
        && json.getOrDefault("key", "") instanceof String key
        && json.getOrDefault("group", "") instanceof String group
        && json.getOrDefault("batch", "") instanceof String batch
        && json.get("class") instanceof String errorClass
        && json.get("error") instanceof String error
        && json.get("may_have_run") instanceof Boolean mayHaveRun
        ? new TaskFailure(id, key, group, batch, errorClass, error, mayHaveRun,
            Boolean.TRUE.equals(json.get("superseded")), Boolean.TRUE.equals(json.get("canceled")))
        : null;
  }

  String header() {
    String json = Json.of(Map.of("id", id, "key", key, "group", group, "batch", batch,
        "class", errorClass, "error", error, "may_have_run", mayHaveRun,
        "superseded", superseded, "canceled", canceled));
    return Base64.getEncoder().encodeToString(json.getBytes(StandardCharsets.UTF_8));
  }
}
