package dev.outrider.test;

import java.time.Instant;
import org.jspecify.annotations.Nullable;

/** A task as it was stored. */
public final class RecordedTask extends RecordedMessage {
  private final @Nullable String uniqueKey;
  private final boolean once;
  private final @Nullable String group;
  private final int priority;

  RecordedTask(
      Fields fields, @Nullable String uniqueKey, boolean once, @Nullable String group,
      int priority) {
    super(fields);
    this.uniqueKey = uniqueKey;
    this.once = once;
    this.group = group == null || group.isEmpty() ? null : group;
    this.priority = priority;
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

  RecordedTask movedTo(@Nullable Instant time) {
    return new RecordedTask(fieldsAt(time), uniqueKey, once, group, priority);
  }

  @Override
  public String toString() {
    return getType() + " " + payloadText();
  }
}
