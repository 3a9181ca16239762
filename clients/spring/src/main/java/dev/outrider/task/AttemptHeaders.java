package dev.outrider.task;

import java.util.AbstractMap;
import java.util.Collections;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The read-only headers of an attempt, whose names ignore case. They also carry its cancellation
 * and its cost, because a further component of {@link TaskContext} would break record patterns in
 * applications.
 */
final class AttemptHeaders extends AbstractMap<String, String> {
  private final Map<String, String> values = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
  final CostMeter cost = new CostMeter();
  volatile boolean canceled;

  AttemptHeaders(Map<String, String> headers) {
    values.putAll(headers);
  }

  /** Returns a header's value if it consists of at most that many digits. */
  OptionalLong number(String name, int maxDigits) {
    String text = values.getOrDefault(name, "");
    boolean valid = !text.isEmpty() && text.length() <= maxDigits;
    for (int i = 0; valid && i < text.length(); i++) {
      valid = text.charAt(i) >= '0' && text.charAt(i) <= '9';
    }
    return valid ? OptionalLong.of(Long.parseLong(text)) : OptionalLong.empty();
  }

  @Override
  public Set<Entry<String, String>> entrySet() {
    return Collections.unmodifiableMap(values).entrySet();
  }

  @Override
  public Set<String> keySet() {
    return Collections.unmodifiableSet(values.keySet());
  }

  @Override
  public @Nullable String get(Object name) {
    return values.get(name);
  }

  @Override
  public boolean containsKey(Object name) {
    return values.containsKey(name);
  }
}
