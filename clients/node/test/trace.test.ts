import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { context, propagation, type Span, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { W3CTraceContextPropagator } from "@opentelemetry/core";
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";
import { Outbox, taskEndpoint } from "../src/index.js";
import { startDelivery } from "../src/testing/index.js";
import { Database, missing } from "./database.js";
import { libraries } from "./libraries.js";
import { SECRET, taskRequest } from "./request.js";

const exporter = new InMemorySpanExporter();
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
propagation.setGlobalPropagator(new W3CTraceContextPropagator());
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
const tracer = trace.getTracer("test");

test("a handler's span is a child of the span that enqueued the task", { skip: missing("postgres") }, async (t) => {
  const db = new Database("postgres");
  await db.createEmpty();
  const library = libraries.postgres.pg?.(db.url) ?? assert.fail();
  const T = async () => {
    await setImmediate();
    tracer.startSpan("handler").end();
  };
  const delivery = await startDelivery({ db: db.url, handlers: { T } });
  t.after(() => Promise.all([delivery.stop(), library.close()]).then(() => db.drop()));
  const enqueue = () => library.transaction((tx) => new Outbox().enqueueTask(tx, { type: "T" }));
  const request = await tracer.startActiveSpan("request", (span) => enqueue().then(() => span.spanContext()));
  await delivery.settle();
  await enqueue();
  await delivery.settle();
  const parents = exporter.getFinishedSpans().map(({ parentSpanContext: parent }) => parent && [parent.traceId, parent.spanId]);
  assert.deepEqual(parents, [[request.traceId, request.spanId], undefined]);
});

test("a server's span stays active, unless the request continues another trace", async () => {
  const endpoint = taskEndpoint({ secrets: SECRET, handlers: { T: () => trace.getActiveSpan()?.spanContext().spanId } });
  const active = async (headers: Record<string, string>) => (await endpoint(taskRequest({ headers }))).text();
  const parent = "2".repeat(16);
  await tracer.startActiveSpan("server", async (span: Span) => {
    const { traceId, spanId } = span.spanContext();
    assert.equal(await active({ traceparent: `00-${traceId}-${parent}-01` }), spanId);
    assert.equal(await active({ traceparent: `00-${"1".repeat(32)}-${parent}-01` }), parent);
    assert.equal(await active({ traceparent: "not-valid" }), spanId);
    assert.equal(await active({}), spanId);
  });
});
