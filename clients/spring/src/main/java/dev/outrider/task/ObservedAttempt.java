package dev.outrider.task;

import io.micrometer.observation.Observation;
import java.util.Locale;
import java.util.function.Supplier;

/**
 * Records the outcome of an attempt in its observation.
 *
 * <p>A method's exception has already become an outcome, so {@link Observation#observe} alone would
 * report every attempt as a success. A deferral, a snooze and a hold are not errors.
 */
final class ObservedAttempt {
  private static final String OUTCOME = "outcome";

  private ObservedAttempt() {}

  /** Runs an attempt in the scope of an observation, so that its log records have the trace ID. */
  static TaskOutcome run(Observation observation, Supplier<TaskOutcome> attempt) {
    return observation.lowCardinalityKeyValue(OUTCOME, "unknown").observe(() -> {
      TaskOutcome outcome = attempt.get();
      observation.lowCardinalityKeyValue(OUTCOME, nameOf(outcome));
      if (outcome.isFailure()) {
        observation.error(errorOf(outcome));
      }
      return outcome;
    });
  }

  private static String nameOf(TaskOutcome outcome) {
    if (outcome.isSnooze()) {
      return "snooze";
    }
    return outcome.isHoldType() ? "hold" : outcome.kind().name().toLowerCase(Locale.ROOT);
  }

  private static Throwable errorOf(TaskOutcome outcome) {
    Throwable cause = outcome.cause();
    return cause == null || cause instanceof WaitHeaders ? TaskException.of(outcome) : cause;
  }
}
