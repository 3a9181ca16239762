package dev.outrider.migration;

import dev.outrider.jdbc.Dialect;

/** A group of tables, as in {@code outrider migrate up --set}. */
public enum MigrationSet {
  /** The tables for events. */
  STREAM,
  /** The task queue. */
  TASKS,
  /** The inbox. */
  INBOX,
  /** The tables for retention, pauses, bulk operations and the audit log. */
  OPS,
  /** The state of the relay for an adopted table. */
  ROWS;

  /** The release whose newest versions are required. */
  static final String REQUIRED_RELEASE = "0.10.0";

  /**
   * Returns the oldest version that this release runs on. By default, a start takes an existing set
   * no further, because the previous release refuses a newer schema.
   */
  int requiredVersion(Dialect dialect) {
    return switch (this) {
      case STREAM -> dialect == Dialect.POSTGRES ? 5 : 4;
      case TASKS -> dialect == Dialect.POSTGRES ? 4 : 5;
      case INBOX -> 1;
      case OPS -> 7;
      case ROWS -> 3;
    };
  }
}
