package dev.outrider.inbox;

import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The Kafka topics of a listener container, by name or by a pattern. */
record Topics(List<String> names, @Nullable Pattern pattern) {
  /** Returns a topic or a pattern that both are known to read. */
  Optional<String> sharedWith(Topics other) {
    if (pattern != null && String.valueOf(pattern).equals(String.valueOf(other.pattern))) {
      return Optional.of(pattern.pattern());
    }
    return Stream.concat(names.stream(), other.names.stream())
        .filter(name -> includes(name) && other.includes(name)).findFirst();
  }

  private boolean includes(String name) {
    return names.contains(name) || pattern != null && pattern.matcher(name).matches();
  }
}
