package dev.outrider;

import org.jspecify.annotations.Nullable;
import org.springframework.lang.CheckReturnValue;

/** Work that runs after the transaction commits, such as a call to a slow API. */
public final class Task extends Message<Task> {
  private final @Nullable String uniqueKey;
  private final boolean once;
  private final @Nullable String group;
  private final int priority;
  private final @Nullable String memberKey;

  private Task(
      Fields fields, @Nullable String uniqueKey, boolean once, @Nullable String group,
      int priority, @Nullable String memberKey) {
    super(fields);
    this.uniqueKey = uniqueKey;
    this.once = once;
    this.group = group;
    this.priority = priority;
    this.memberKey = memberKey;
  }

  /** Creates a task whose type is the {@link MessageType} or simple name of the payload class. */
  public static Task of(Object payload) {
    var fields = new Fields(typeOf(payload, "Task.of(type, payload)"), payload);
    fields.typeDerived = true;
    return new Task(fields, null, false, null, 0, null);
  }

  /** Creates a task with the given type. */
  public static Task of(String type, @Nullable Object payload) {
    return new Task(new Fields(type, payload), null, false, null, 0, null);
  }

  /**
   * Skips this task if an unfinished task has the same type and key. A running task is unfinished,
   * so use {@link Outbox#replace} if each change of the data needs a run.
   *
   * <p>On MySQL, the existing task cannot finish until this transaction ends: enqueue last.
   */
  @CheckReturnValue
  public Task unique(Object key) {
    return new Task(fields, identifier("uniqueKey", key), once, group, priority, memberKey);
  }

  /** Keeps the unique key in effect after the task is done, until retention deletes it. */
  @CheckReturnValue
  public Task once() {
    return new Task(fields, uniqueKey, true, group, priority, memberKey);
  }

  /**
   * Names what the task belongs to, such as an account, in at most 255 characters. A worker can
   * limit the concurrency of each group.
   */
  @CheckReturnValue
  public Task group(Object group) {
    return new Task(fields, uniqueKey, once, identifier("group", group), priority, memberKey);
  }

  /** Orders the due tasks of a type: higher values run first. From -32768 to 32767; default 0. */
  @CheckReturnValue
  public Task priority(int priority) {
    return new Task(fields, uniqueKey, once, group, priority, memberKey);
  }

  /**
   * Identifies a member within its {@link Batch}, also after it has finished, in at most 255
   * characters. A second member with that key is not added. Calls without a batch refuse it.
   */
  @CheckReturnValue
  public Task memberKey(Object key) {
    return new Task(fields, uniqueKey, once, group, priority, identifier("memberKey", key));
  }

  public @Nullable String getUniqueKey() {
    return uniqueKey;
  }

  public boolean isOnce() {
    return once;
  }

  public @Nullable String getGroup() {
    return group;
  }

  public int getPriority() {
    return priority;
  }

  public @Nullable String getMemberKey() {
    return memberKey;
  }

  @Override
  Task copy(Fields changed) {
    return new Task(changed, uniqueKey, once, group, priority, memberKey);
  }

  @Override
  public String toString() {
    return uniqueKey == null ? getType() : getType() + " " + uniqueKey;
  }
}
