package dev.outrider;

import java.time.Instant;
import java.util.Map;
import java.util.Optional;

/**
 * Describes one attempt to deliver an event to an {@link OutboxListener}. A string is empty if the
 * event has no such value.
 */
public interface EventContext {
  /** Returns the name of the listener. */
  String listener();

  /** Returns the event's ID, which is the same on every attempt. */
  String id();

  /** Returns the event type. */
  String type();

  /** Returns the aggregate type, such as "order". */
  String aggregateType();

  /** Returns the aggregate ID. */
  String aggregateId();

  /** Returns the key within which events are ordered. */
  String key();

  /** Returns the event's own headers. */
  Map<String, String> headers();

  /** Returns when the event was written. An adopted table may not record that. */
  Optional<Instant> createdAt();

  /** Returns the payload's schema version. */
  String schemaVersion();

  /** Returns the payload's content type. */
  String contentType();

  /** Returns the attempt number, from 1. */
  int attempt();

  /** Returns the number of attempts after which the event fails, or 0 if there is no limit. */
  int maxAttempts();

  /** Returns the payload as it is stored. */
  byte[] body();

  /**
   * Reports whether Outrider has stopped waiting for this attempt, after a timeout or at a
   * shutdown. The method's thread is then interrupted too, and the event will be delivered again.
   */
  boolean isAbandoned();
}
