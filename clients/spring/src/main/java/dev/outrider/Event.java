package dev.outrider;

import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.springframework.lang.CheckReturnValue;

/** A fact about an aggregate, such as an order. Events of one key are delivered in order. */
public final class Event extends Message<Event> {
  private final String aggregateType;
  private final String aggregateId;
  private final @Nullable String key;
  private final boolean unordered;

  private Event(
      Fields fields, String aggregateType, String aggregateId, @Nullable String key,
      boolean unordered) {
    super(fields);
    this.aggregateType = Objects.requireNonNull(aggregateType, "aggregateType is null");
    this.aggregateId = aggregateId;
    this.key = key;
    this.unordered = unordered;
  }

  /** Creates an event whose type is the {@link MessageType} or simple name of the payload. */
  public static Event of(String aggregateType, Object aggregateId, Object payload) {
    String type = typeOf(payload, "Event.of(aggregateType, aggregateId, type, payload)");
    var fields = new Fields(type, payload);
    fields.typeDerived = true;
    return new Event(fields, aggregateType, identifier("aggregateId", aggregateId), null, false);
  }

  /** Creates an event with the given type. */
  public static Event of(
      String aggregateType, Object aggregateId, String type, @Nullable Object payload) {
    String id = identifier("aggregateId", aggregateId);
    return new Event(new Fields(type, payload), aggregateType, id, null, false);
  }

  /** Sets the key by which events are ordered. The default is the aggregate ID. */
  @CheckReturnValue
  public Event key(Object key) {
    return new Event(fields, aggregateType, aggregateId, identifier("key", key), unordered);
  }

  /** Allows delivery in any order. Cannot be combined with a key. */
  @CheckReturnValue
  public Event unordered() {
    return new Event(fields, aggregateType, aggregateId, key, true);
  }

  public String getAggregateType() {
    return aggregateType;
  }

  public String getAggregateId() {
    return aggregateId;
  }

  public @Nullable String getKey() {
    return key;
  }

  public boolean isUnordered() {
    return unordered;
  }

  @Override
  Event copy(Fields changed) {
    return new Event(changed, aggregateType, aggregateId, key, unordered);
  }

  @Override
  public String toString() {
    return getType() + " of " + aggregateType + " " + aggregateId;
  }
}
