package dev.outrider.actuate;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** The health of delivery, in a form that is the same for each version of Spring Boot. */
record HealthReport(String status, Map<String, Object> details) {
  static HealthReport of(Map<String, TableStatus> tables, @Nullable Duration maxAge) {
    var details = new TreeMap<String, Object>();
    tables.forEach((table, status) -> details.put(table, describe(status)));
    boolean late = maxAge != null && tables.values().stream()
        .anyMatch(status -> status.get(Metric.OLDEST_AGE) * 1000 > maxAge.toMillis());
    boolean known =
        tables.values().stream().anyMatch(status -> !Double.isNaN(status.get(Metric.BACKLOG)));
    return new HealthReport(late ? "DOWN" : known ? "UP" : "UNKNOWN", details);
  }

  private static Map<String, Object> describe(TableStatus status) {
    var details = new LinkedHashMap<String, Object>();
    for (Metric metric : Metric.values()) {
      double value = status.get(metric);
      details.put(metric.healthDetail,
          Double.isNaN(value) ? "unknown" : Double.isInfinite(value) ? "no record" : (long) value);
    }
    if (!status.reasons().isEmpty()) {
      details.put("reasons", status.reasons());
    }
    return details;
  }
}
