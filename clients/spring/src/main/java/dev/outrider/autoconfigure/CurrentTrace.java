package dev.outrider.autoconfigure;

import io.micrometer.tracing.TraceContext;
import io.micrometer.tracing.Tracer;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanContext;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.util.ClassUtils;
import org.springframework.util.function.SingletonSupplier;

/** Supplies the current W3C trace context from Micrometer Tracing or else from OpenTelemetry. */
final class CurrentTrace implements Supplier<@Nullable String> {
  private static final boolean MICROMETER = present("io.micrometer.tracing.Tracer");
  private static final boolean OPEN_TELEMETRY = present("io.opentelemetry.api.trace.Span");

  private final @Nullable Micrometer micrometer;

  CurrentTrace(BeanFactory beans) {
    micrometer = MICROMETER ? new Micrometer(beans) : null;
  }

  @Override
  public @Nullable String get() {
    String trace = micrometer == null ? null : micrometer.current();
    return trace == null && OPEN_TELEMETRY ? OpenTelemetry.current() : trace;
  }

  private static String format(String traceId, String spanId, boolean sampled) {
    // Brave can use 64-bit trace IDs, which W3C Trace Context pads with zeros.
    String padding = "0".repeat(Math.max(0, 32 - traceId.length()));
    return "00-" + padding + traceId + "-" + spanId + (sampled ? "-01" : "-00");
  }

  private static boolean present(String name) {
    return ClassUtils.isPresent(name, CurrentTrace.class.getClassLoader());
  }

  private static final class Micrometer {
    private final SingletonSupplier<Tracer> tracer;

    Micrometer(BeanFactory beans) {
      tracer = SingletonSupplier.of(
          () -> beans.getBeanProvider(Tracer.class).getIfUnique(() -> Tracer.NOOP));
    }

    @Nullable String current() {
      TraceContext context = tracer.obtain().currentTraceContext().context();
      return context == null || context.traceId().isEmpty()
          ? null
          : format(context.traceId(), context.spanId(), Boolean.TRUE.equals(context.sampled()));
    }
  }

  private static final class OpenTelemetry {
    static @Nullable String current() {
      SpanContext span = Span.current().getSpanContext();
      return span.isValid() ? format(span.getTraceId(), span.getSpanId(), span.isSampled()) : null;
    }
  }
}
