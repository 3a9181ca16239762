package dev.outrider.jdbc;

/** The tables that an application writes to. */
public enum Table {
  EVENTS("outbox_events", ""),
  TASKS("outbox_tasks", " --set tasks"),
  INBOX("inbox_events", " --set inbox");

  final String sqlName;
  final String migrateFlags;

  Table(String sqlName, String migrateFlags) {
    this.sqlName = sqlName;
    this.migrateFlags = migrateFlags;
  }
}
