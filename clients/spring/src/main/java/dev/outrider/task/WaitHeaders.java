package dev.outrider.task;

import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The response headers that state what waits, and for how long. They are stored as the cause of a
 * {@link TaskOutcome}, because another component would break applications' record patterns.
 */
final class WaitHeaders extends Exception {
  static final String WAIT = "Outrider-Wait";
  static final String AMBIGUOUS = "Outrider-Ambiguous";
  static final String RETRY_AFTER = "Retry-After";
  private static final long serialVersionUID = 1L;

  private final transient Map<String, String> values;

  WaitHeaders(Map<String, String> values, @Nullable Throwable cause) {
    super(values.toString(), cause, false, false);
    this.values = values;
  }

  static Map<String, String> of(TaskOutcome outcome) {
    if (outcome.cause() instanceof TaskException thrown) {
      return thrown.waitHeaders();
    }
    return outcome.cause() instanceof WaitHeaders headers ? headers.values : Map.of();
  }

  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof WaitHeaders headers && values.equals(headers.values);
  }

  @Override
  public int hashCode() {
    return values.hashCode();
  }
}
