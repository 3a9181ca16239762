package dev.outrider.actuate;

import dev.outrider.migration.MigrationSet;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.binder.MeterBinder;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Registers gauges for Outrider's tables at once, and removes them while a table does not exist.
 * An adopted table gets its gauges when a relay has recorded it.
 */
final class Gauges implements MeterBinder, AutoCloseable {
  private static final Map<String, MigrationSet> OWN =
      Map.of(StatusReader.EVENTS, MigrationSet.STREAM, StatusReader.TASKS, MigrationSet.TASKS);
  private static final long SEARCH_STEP_MILLIS = 10_000;
  private static final long MAX_SEARCH_MILLIS = 300_000;

  private final StatusCache cache;
  private final Set<MigrationSet> sets;
  private final Set<String> tables = new HashSet<>();
  private final Map<MeterRegistry, Map<String, List<Gauge>>> registries = new HashMap<>();
  private final Thread search = new Thread(this::search, "outrider-gauges");

  Gauges(StatusCache cache, Set<MigrationSet> sets) {
    this.cache = cache;
    this.sets = sets;
    update(OWN.keySet());
    cache.onRefresh(this::update);
    search.setDaemon(true);
  }

  @Override
  public synchronized void bindTo(MeterRegistry registry) {
    registries.putIfAbsent(registry, new HashMap<>());
    registries.forEach(this::register);
    if (search.getState() == Thread.State.NEW) {
      search.start();
    }
  }

  @Override
  public void close() {
    search.interrupt();
  }

  private synchronized void update(Set<String> existing) {
    tables.removeAll(OWN.keySet());
    existing.stream()
        .filter(table -> !OWN.containsKey(table) || sets.contains(OWN.get(table)))
        .forEach(tables::add);
    registries.forEach(this::register);
  }

  private void register(MeterRegistry registry, Map<String, List<Gauge>> gauges) {
    for (String table : OWN.keySet()) {
      if (!tables.contains(table) && gauges.containsKey(table)) {
        gauges.remove(table).forEach(registry::remove);
      }
    }
    tables.forEach(table -> gauges.computeIfAbsent(table, name -> add(registry, name)));
  }

  private List<Gauge> add(MeterRegistry registry, String table) {
    return Stream.of(Metric.values())
        .map(metric -> Gauge.builder(metric.meter, () -> value(table, metric))
            .tag("table", table)
            .baseUnit(metric.unit)
            .description(metric.description)
            .register(registry))
        .toList();
  }

  private double value(String table, Metric metric) {
    TableStatus status = cache.tables().get(table);
    return status == null ? Double.NaN : status.get(metric);
  }

  /** Refreshes the cache while there is no gauge through which a scrape would do so. */
  private void search() {
    try {
      for (long wait = SEARCH_STEP_MILLIS; ; wait += SEARCH_STEP_MILLIS) {
        if (isEmpty()) {
          cache.tables();
        }
        Thread.sleep(Math.min(wait, MAX_SEARCH_MILLIS));
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private synchronized boolean isEmpty() {
    return tables.isEmpty();
  }
}
