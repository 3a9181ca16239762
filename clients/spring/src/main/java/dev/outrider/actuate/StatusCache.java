package dev.outrider.actuate;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Reads the status on demand in one background thread, so that no caller waits for long. */
final class StatusCache {
  private static final long WAIT_MILLIS = 1_000;
  private static final long REFRESH_AFTER_MILLIS = 10_000;
  /** While a refresh is slow, the previous status is reported up to this age. */
  private static final long DISCARD_AFTER_MILLIS = 120_000;

  private record Reading(Map<String, TableStatus> tables, long at) {}

  private final Supplier<Map<String, TableStatus>> reader;
  private final LongSupplier millis;
  private final List<Consumer<Set<String>>> listeners = new CopyOnWriteArrayList<>();
  private volatile Reading latest;
  private @Nullable Thread refresh;

  StatusCache(Supplier<Map<String, TableStatus>> reader, LongSupplier millis) {
    this.reader = reader;
    this.millis = millis;
    latest = new Reading(Map.of(), millis.getAsLong() - DISCARD_AFTER_MILLIS);
  }

  /** Adds a listener for the table names of each successful refresh. */
  void onRefresh(Consumer<Set<String>> listener) {
    listeners.add(listener);
  }

  synchronized Map<String, TableStatus> tables() {
    if (age() >= REFRESH_AFTER_MILLIS && (refresh == null || !refresh.isAlive())) {
      refresh = new Thread(this::read, "outrider-status");
      refresh.setDaemon(true);
      refresh.start();
      try {
        refresh.join(WAIT_MILLIS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }
    return age() < DISCARD_AFTER_MILLIS ? latest.tables : unknown("the query is still running");
  }

  private long age() {
    return millis.getAsLong() - latest.at;
  }

  private void read() {
    try {
      latest = new Reading(reader.get(), millis.getAsLong());
    } catch (RuntimeException e) {
      latest = new Reading(unknown(TableStatus.reasonOf(e)), millis.getAsLong());
      return;
    }
    listeners.forEach(listener -> listener.accept(latest.tables.keySet()));
  }

  private static Map<String, TableStatus> unknown(String reason) {
    var status = new TableStatus();
    status.explain(reason);
    return Map.of(StatusReader.EVENTS, status, StatusReader.TASKS, status);
  }
}
