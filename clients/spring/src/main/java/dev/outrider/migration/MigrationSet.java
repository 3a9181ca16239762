package dev.outrider.migration;

/** A group of tables, as in {@code outrider migrate up --set}. */
public enum MigrationSet {
  /** The tables for events. */
  STREAM,
  /** The task queue. */
  TASKS,
  /** The inbox. */
  INBOX,
  /** The tables for retention, pauses, bulk operations and the audit log. */
  OPS
}
