package dev.outrider.json;

import java.util.HashSet;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The fields in which one payload differs from its class. An unknown field and a missing one count
 * together even if they are in different objects, because a field can also move.
 */
final class FieldDifference {
  private static final int MAX_NAMES = 5;

  private final Set<String> unknown = new TreeSet<>();
  private final Set<String> unwrapped = new HashSet<>();
  private final Set<String> missing = new TreeSet<>();

  void addUnknown(String name) {
    unknown.add(name);
  }

  /** Adds a name that an unwrapped class has read, although the enclosing class lacks it. */
  void addUnwrapped(String name) {
    unwrapped.add(name);
  }

  void addMissing(String name) {
    missing.add(name);
  }

  /** Names the fields, or returns null unless there are both unknown and missing ones. */
  @Nullable String describe() {
    unknown.removeAll(unwrapped);
    return unknown.isEmpty() || missing.isEmpty()
        ? null
        : "it has the unknown " + list(unknown) + ", and lacks " + list(missing);
  }

  private static String list(Set<String> names) {
    return names.stream().limit(MAX_NAMES).map("\"%.60s\""::formatted).collect(Collectors.joining(
        ", ", names.size() == 1 ? "field " : "fields ", names.size() > MAX_NAMES ? ", ..." : ""));
  }
}
