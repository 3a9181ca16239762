package dev.outrider.actuate;

import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Reads what relays and workers record about themselves in outbox_samples. */
record Samples(Queries queries) {
  /** Durations are nanoseconds, and zero values are omitted. Strings have only escaped quotes. */
  private static final Pattern BACKLOG =
      Pattern.compile("\"backlog\":\\{(?:\"events\":(\\d+))?,?(?:\"oldest\":(\\d+))?[,}]");

  private static final Pattern FAILED_ROWS = Pattern.compile("\"failed_rows\":(\\d+)");

  /** The time within which a running relay writes its next sample. */
  private static final Pattern TTL = Pattern.compile("\"ttl\":(\\d+)");

  private record Sample(double age, String json) {
    boolean isCurrent() {
      Matcher ttl = TTL.matcher(json);
      return ttl.find() && age < number(ttl.group(1)) / 1e9;
    }
  }

  List<String> tables() {
    return queries.strings("select distinct table_name from outbox_samples");
  }

  /** Returns the seconds since the last record for a table, or infinity if there is none. */
  double lastSeen(String table) {
    return latest(table, "").stream().mapToDouble(Sample::age).findAny()
        .orElse(Double.POSITIVE_INFINITY);
  }

  /** Sets the backlog and the FAILED rows that a running relay has measured. */
  void readCounts(String table, TableStatus status) {
    String json = latest(table, " and tier = 0").stream()
        .filter(Sample::isCurrent).map(Sample::json).findAny().orElse("");
    List<Backlog> destinations = BACKLOG.matcher(json).results()
        .map(match -> new Backlog(number(match.group(1)), number(match.group(2)) / 1e9))
        .toList();
    if (destinations.isEmpty()) {
      status.explain("no running relay has measured the backlog of this adopted table");
      return;
    }
    FAILED_ROWS.matcher(json).results().map(match -> number(match.group(1))).reduce(Double::sum)
        .ifPresentOrElse(failed -> status.set(Metric.FAILED, failed),
            () -> status.explain("the relay does not record its FAILED rows; upgrade it"));
    Backlog backlog = Backlog.worst(destinations);
    if (backlog.count() > 0 && backlog.oldestAge() == 0) {
      status.set(Metric.BACKLOG, backlog.count());
      status.explain("the relay reports no age; map the table's created_at");
    } else {
      backlog.addTo(status);
    }
  }

  private List<Sample> latest(String table, String condition) {
    String age = queries.age(queries.mysql ? "sampled_at" : "to_timestamp(sampled_at / 1e6)");
    return queries.list(
        "select " + age + ", measurements from outbox_samples where table_name = ?" + condition
            + " order by sampled_at desc limit 1",
        (row, n) -> new Sample(row.getDouble(1), row.getString(2)), table);
  }

  private static double number(@Nullable String digits) {
    return digits == null ? 0 : Double.parseDouble(digits);
  }
}
