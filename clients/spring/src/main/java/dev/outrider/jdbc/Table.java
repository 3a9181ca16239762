package dev.outrider.jdbc;

import org.jspecify.annotations.Nullable;

/** The tables that an application writes to. */
public enum Table {
  EVENTS("outbox_events", ""),
  TASKS("outbox_tasks", " --set tasks"),
  BATCHES("outbox_task_batches", " --set tasks"),
  INBOX("inbox_events", " --set inbox");

  final String sqlName;
  final String migrateFlags;

  Table(String sqlName, String migrateFlags) {
    this.sqlName = sqlName;
    this.migrateFlags = migrateFlags;
  }

  String name(Dialect dialect, @Nullable String schema) {
    return (schema == null ? "" : dialect.quote(schema) + ".") + dialect.quote(sqlName);
  }
}
