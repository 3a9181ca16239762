package dev.outrider.test;

import java.time.Instant;
import org.jspecify.annotations.Nullable;

/** A task as it was stored. */
public final class RecordedTask extends RecordedMessage {
  private final @Nullable String uniqueKey;
  private final boolean once;
  private final @Nullable String group;
  private final int priority;
  private final @Nullable String batch;
  private final @Nullable String memberKey;

  RecordedTask(
      Fields fields, @Nullable String uniqueKey, boolean once, @Nullable String group,
      int priority, @Nullable String batch, @Nullable String memberKey) {
    super(fields);
    this.uniqueKey = uniqueKey;
    this.once = once;
    this.group = group == null || group.isEmpty() ? null : group;
    this.priority = priority;
    this.batch = batch;
    this.memberKey = memberKey;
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

  /** Returns the name of the batch of which the task is a member, or null. */
  public @Nullable String getBatch() {
    return batch;
  }

  public @Nullable String getMemberKey() {
    return memberKey;
  }

  RecordedTask movedTo(@Nullable Instant time) {
    return new RecordedTask(fieldsAt(time), uniqueKey, once, group, priority, batch, memberKey);
  }

  @Override
  public String toString() {
    return getType() + " " + payloadText();
  }
}
