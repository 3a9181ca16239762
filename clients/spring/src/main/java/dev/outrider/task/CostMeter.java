package dev.outrider.task;

import java.util.OptionalDouble;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;

/** Collects the costs that one attempt reports. */
final class CostMeter {
  private static final double MAX_COST = 1e15; // the worker ignores a higher one

  private OptionalDouble total = OptionalDouble.empty();

  synchronized void add(String taskId, @Nullable Number cost) {
    double value = cost == null ? Double.NaN : cost.doubleValue();
    if (value >= 0 && value <= MAX_COST) {
      total = OptionalDouble.of(Math.min(total.orElse(0) + value, MAX_COST));
    } else {
      LogFactory.getLog(TaskContext.class).warn("The reported cost of task " + taskId
          + " is ignored, because it is not a number from 0 to 1e15: " + cost);
    }
  }

  synchronized OptionalDouble total() {
    return total;
  }
}
