package dev.outrider.actuate;

import org.jspecify.annotations.Nullable;

/** What is reported for each table. */
enum Metric {
  BACKLOG("backlog", "backlog", null, "Events or tasks that are due and unfinished"),
  OLDEST_AGE("oldest.age", "oldestAgeSeconds", "seconds", "Longest wait in the backlog"),
  FAILED("failed", "failed", null, "Deliveries or tasks that are FAILED"),
  LAST_SEEN("last.seen", "lastSeenSeconds", "seconds", "Time since a relay or worker was seen");

  final String meter;
  final String healthDetail;
  final @Nullable String unit;
  final String description;

  Metric(String meter, String healthDetail, @Nullable String unit, String description) {
    this.meter = "outrider.table." + meter;
    this.healthDetail = healthDetail;
    this.unit = unit;
    this.description = description;
  }
}
