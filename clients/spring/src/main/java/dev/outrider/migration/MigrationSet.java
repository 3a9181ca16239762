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
   * Returns the last version to apply to an existing set, unless the application names one. A relay
   * refuses a newer schema, so raising these would stop it from starting after an upgrade.
   */
  int defaultVersion(Dialect dialect) {
    return switch (this) {
      case STREAM -> dialect == Dialect.POSTGRES ? 4 : 2;
      case TASKS, INBOX -> 1;
      case OPS -> 7;
      case ROWS -> 2;
    };
  }
}
