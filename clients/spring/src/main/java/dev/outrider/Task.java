package dev.outrider;

import org.jspecify.annotations.Nullable;
import org.springframework.lang.CheckReturnValue;

/** Work that runs after the transaction commits, such as a call to a slow API. */
public final class Task extends Message<Task> {
  private final @Nullable String uniqueKey;
  private final boolean once;

  private Task(Fields fields, @Nullable String uniqueKey, boolean once) {
    super(fields);
    this.uniqueKey = uniqueKey;
    this.once = once;
  }

  /** Creates a task whose type is the simple name of the payload's class. */
  public static Task of(Object payload) {
    return of(typeOf(payload, "Task.of(type, payload)"), payload);
  }

  /** Creates a task with the given type. */
  public static Task of(String type, @Nullable Object payload) {
    return new Task(new Fields(type, payload), null, false);
  }

  /**
   * Skips this task if an unfinished task has the same type and key. A running task is unfinished,
   * so include the data's version in the key if each change needs a run.
   *
   * <p>On MySQL, the existing task cannot finish until this transaction ends: enqueue last.
   */
  @CheckReturnValue
  public Task unique(Object key) {
    return new Task(fields, identifier("uniqueKey", key), once);
  }

  /** Keeps the unique key in effect after the task is done, until retention deletes it. */
  @CheckReturnValue
  public Task once() {
    return new Task(fields, uniqueKey, true);
  }

  public @Nullable String getUniqueKey() {
    return uniqueKey;
  }

  public boolean isOnce() {
    return once;
  }

  @Override
  Task copy(Fields changed) {
    return new Task(changed, uniqueKey, once);
  }

  @Override
  public String toString() {
    return uniqueKey == null ? getType() : getType() + " " + uniqueKey;
  }
}
