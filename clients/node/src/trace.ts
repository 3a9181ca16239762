import type { HeaderFields } from "./exchange.js";

interface Span {
  spanContext(): { traceId: string; spanId: string; traceFlags: number };
}

interface Context {
  getValue(key: symbol): Span | undefined;
}

interface OpenTelemetry {
  context?: { active(): Context; with<T>(context: Context, work: () => T): T };
  propagation?: { extract(context: Context, carrier: HeaderFields, getter: typeof GETTER): Context };
}

const GETTER = { get: (carrier: HeaderFields, name: string) => carrier[name.toLowerCase()], keys: (carrier: HeaderFields) => Object.keys(carrier) };

// All 1.x copies of @opentelemetry/api share their state through these symbols.
// Reading them needs no optional import, which bundlers would fail to resolve.
const API = Symbol.for("opentelemetry.js.api.1");
const SPAN = Symbol.for("OpenTelemetry Context Key SPAN");

/** Returns the W3C trace context of the active OpenTelemetry span, if there is one. */
export function currentTraceparent(): string | undefined {
  const span = (globalThis as { [API]?: OpenTelemetry })[API]?.context?.active().getValue(SPAN)?.spanContext();
  if (!span) return undefined;
  const value = `00-${span.traceId}-${span.spanId}-${(span.traceFlags & 0xff).toString(16).padStart(2, "0")}`.toLowerCase();
  return isTraceparent(value) ? value : undefined;
}

/** Runs a handler in the trace of its request's headers, with the application's propagator. A server's span of that trace stays active. */
export function continueTrace<T>(headers: HeaderFields, work: () => T): T {
  const { context, propagation } = (globalThis as { [API]?: OpenTelemetry })[API] ?? {};
  if (!context || !propagation || headers["traceparent"]?.split("-")[1] === currentTraceparent()?.split("-")[1]) return work();
  return context.with(propagation.extract(context.active(), headers, GETTER), work);
}

/** Reports whether a string is a W3C trace context. Versions after 00 may have further fields. */
export function isTraceparent(value: string): boolean {
  return (
    /^(?!ff)[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(-[^\p{Cc}\p{Cs}]*)?$/u.test(value) &&
    (value.startsWith("00") ? value.length === 55 : Buffer.byteLength(value) <= 512)
  );
}
