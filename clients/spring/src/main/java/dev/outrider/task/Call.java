package dev.outrider.task;

import dev.outrider.internal.Json;
import java.util.Collections;
import java.util.Map;

/** The JSON object of a call on the channel. The child omits the members that are empty. */
record Call(Map<String, Object> members) {
  static Call parse(String json) {
    return new Call(Json.parse(json));
  }

  String text(String name) {
    return members.getOrDefault(name, "").toString();
  }

  long number(String name) {
    return members.get(name) instanceof Long value ? value : 0;
  }

  @SuppressWarnings("unchecked") // the child sends only strings there
  Map<String, String> headers() {
    return Collections.unmodifiableMap(
        (Map<String, String>) members.getOrDefault("headers", Map.of()));
  }
}
