package dev.outrider.actuate;

import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.binder.MeterBinder;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/** Registers gauges for Outrider's tables at once, and for adopted ones when they appear. */
record Gauges(StatusCache cache) implements MeterBinder {
  @Override
  public void bindTo(MeterRegistry registry) {
    Set<String> registered = ConcurrentHashMap.newKeySet();
    Consumer<Set<String>> register =
        tables -> tables.stream().filter(registered::add).forEach(table -> add(registry, table));
    cache.onRefresh(register);
    register.accept(Set.of(StatusReader.EVENTS, StatusReader.TASKS));
  }

  private void add(MeterRegistry registry, String table) {
    for (Metric metric : Metric.values()) {
      Gauge.builder(metric.meter, () -> value(table, metric))
          .tag("table", table)
          .baseUnit(metric.unit)
          .description(metric.description)
          .register(registry);
    }
  }

  private double value(String table, Metric metric) {
    TableStatus status = cache.tables().get(table);
    return status == null ? Double.NaN : status.get(metric);
  }
}
