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

  /**
   * Returns the last version to apply to an existing set, unless the application names one. It is
   * the newest that the previous release accepts, because a relay refuses a newer schema.
   */
  int defaultVersion(Dialect dialect) {
    return switch (this) {
      case STREAM -> dialect == Dialect.POSTGRES ? 4 : 3;
      case TASKS -> dialect == Dialect.POSTGRES ? 2 : 3;
      case INBOX, OPS, ROWS -> requiredVersion(dialect);
    };
  }

  /** Returns the oldest version that the starter and the relay of this release run on. */
  int requiredVersion(Dialect dialect) {
    return switch (this) {
      case STREAM -> dialect == Dialect.POSTGRES ? 4 : 2;
      case TASKS, INBOX -> 1;
      case OPS -> 7;
      case ROWS -> 2;
    };
  }
}
