package dev.outrider.test;

import org.jspecify.annotations.Nullable;

/** A task as it was stored. */
public final class RecordedTask extends RecordedMessage {
  private final @Nullable String uniqueKey;
  private final boolean once;

  RecordedTask(Fields fields, @Nullable String uniqueKey, boolean once) {
    super(fields);
    this.uniqueKey = uniqueKey;
    this.once = once;
  }

  public @Nullable String getUniqueKey() {
    return uniqueKey;
  }

  public boolean isOnce() {
    return once;
  }

  @Override
  public String toString() {
    return getType() + " " + payloadText();
  }
}
