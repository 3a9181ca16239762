package dev.outrider.task;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.convert.DurationStyle;

/** When a recurring task runs. The worker parses the cron expression and the time zone. */
record Schedule(String type, String cron, String zone, long everySeconds) {
  private static final String OFF = "-";

  /**
   * Checks the attributes of a {@link TaskHandler}. Returns null if they declare no schedule.
   *
   * @throws IllegalArgumentException if they are not one cron expression or one interval
   */
  static @Nullable Schedule of(String type, String cron, String zone, String every) {
    if (every.isEmpty() && cron.isEmpty()) {
      return null;
    }
    if (every.isEmpty() && cron.strip().equals(OFF)) {
      return type.isEmpty() ? null : new Schedule(type, OFF, "", 0);
    }
    require(!type.isEmpty(), "it needs a task type");
    if (every.isEmpty()) {
      require(!cron.isBlank(), "it needs a cron expression");
      return new Schedule(type, cron, zone, 0);
    }
    require((cron + zone).isEmpty(), "every cannot be combined with cron or zone");
    Duration interval = DurationStyle.detectAndParse(every);
    require(
        interval.getSeconds() >= 1 && interval.getNano() == 0,
        "every must be whole seconds, and at least 1s");
    return new Schedule(type, "", "", interval.getSeconds());
  }

  private static void require(boolean condition, String problem) {
    if (!condition) {
      throw new IllegalArgumentException(problem);
    }
  }

  /** Returns whether it has a cron expression whose times depend on the default time zone. */
  boolean usesDefaultZone() {
    return !cron.isEmpty() && !cron.equals(OFF) && zone.isEmpty();
  }

  /** Returns its entry in the answer to a probe. */
  Map<String, Object> entry() {
    var entry = new LinkedHashMap<String, Object>();
    entry.put("type", type);
    entry.put(cron.isEmpty() ? "every_seconds" : "cron", cron.isEmpty() ? everySeconds : cron);
    if (!zone.isEmpty()) {
      entry.put("zone", zone);
    }
    return entry;
  }
}
