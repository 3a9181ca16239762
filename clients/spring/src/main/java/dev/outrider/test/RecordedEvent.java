package dev.outrider.test;

import org.jspecify.annotations.Nullable;

/** An event as it was stored. */
public final class RecordedEvent extends RecordedMessage {
  private final String aggregateType;
  private final String aggregateId;
  private final String key;

  RecordedEvent(Fields fields, String aggregateType, String aggregateId, @Nullable String key) {
    super(fields);
    this.aggregateType = aggregateType;
    this.aggregateId = aggregateId;
    this.key = key == null ? aggregateId : key;
  }

  public String getAggregateType() {
    return aggregateType;
  }

  public String getAggregateId() {
    return aggregateId;
  }

  /** Returns the key that orders the event. It is empty for an unordered event. */
  public String getKey() {
    return key;
  }

  @Override
  public String toString() {
    return getType() + " of " + aggregateType + " " + aggregateId + " " + payloadText();
  }
}
