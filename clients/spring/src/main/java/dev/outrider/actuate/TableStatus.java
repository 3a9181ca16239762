package dev.outrider.actuate;

import java.util.EnumMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.dao.DataAccessException;

/** The metrics of one table, and the reasons why some are unknown. Only its reader changes it. */
final class TableStatus {
  private final Map<Metric, Double> values = new EnumMap<>(Metric.class);
  private final Set<String> reasons = new LinkedHashSet<>();

  /** Returns NaN if the metric is unknown. */
  double get(Metric metric) {
    return values.getOrDefault(metric, Double.NaN);
  }

  Set<String> reasons() {
    return reasons;
  }

  void set(Metric metric, double value) {
    values.put(metric, Math.max(0, value));
  }

  void explain(String reason) {
    reasons.add(reason);
  }

  /** Runs queries that set metrics. After an error, these metrics remain unknown. */
  void attempt(Runnable queries) {
    try {
      queries.run();
    } catch (DataAccessException e) {
      explain(reasonOf(e));
    }
  }

  static String reasonOf(RuntimeException error) {
    String message = String.valueOf(NestedExceptionUtils.getMostSpecificCause(error).getMessage());
    return message.contains("denied")
        ? message + "; grant the privileges of the role viewer: outrider migrate grants"
        : message;
  }
}
