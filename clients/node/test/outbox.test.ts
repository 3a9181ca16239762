import assert from "node:assert/strict";
import { test } from "node:test";
import { context, INVALID_SPAN_CONTEXT, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { Defer, type Delivery, Fail, HoldType, Inbox, type NewEvent, Outbox, Snooze, type TaskHandlers, TransactionRequiredError, webhookEndpoint } from "../src/index.js";
import { FakeInbox, FakeOutbox, runTask } from "../src/testing/index.js";
import { recordingConnection } from "./connection.js";
import { SECRET, taskRequest } from "./request.js";

const EVENT = { aggregateType: "order", aggregateId: 42, type: "OrderPlaced" };
const { tx } = recordingConnection("postgres");

interface Tasks {
  SendMail: { to: string };
  Sweep: undefined;
}

test("values that JavaScript would silently alter are refused", async () => {
  const circular: Record<string, unknown> = {};
  circular.self = circular;
  const lossy = [NaN, Infinity, -Infinity, new Set([1]), new Map([[1, 2]]), new Date(NaN), new Error("x"), { toJSON: () => NaN }];
  const cases: Record<string, unknown[]> = {
    payload: ["\ud800", { total: 1n }, circular, new Map([[1, 2]]), Promise.resolve({}), () => 1, Symbol(), ...lossy, ...lossy.map((value) => ({ items: [value] }))],
    aggregateId: [2 ** 53, 1.5, NaN, null, undefined, {}],
    headers: [new Map([["a", "b"]]), new Headers({ a: "b" }), "a"],
    delayMs: [NaN, Infinity, "5"],
    availableAt: [new Date(NaN), "2030-01-01"],
    delay: [5],
  };
  for (const [field, values] of Object.entries(cases)) {
    for (const value of values) await assert.rejects(new Outbox().enqueue(tx, { ...EVENT, [field]: value } as NewEvent), { field });
  }
  assert.throws(() => new Outbox({ shema: "a" } as object), /shema is unknown/);
});

test("other objects are not transactions", async () => {
  for (const value of [undefined, null, {}, EVENT, Promise.resolve(tx)]) {
    await assert.rejects(new Outbox().enqueue(value as never, EVENT), TransactionRequiredError);
  }
});

test("the traceparent defaults to the active span", async () => {
  context.setGlobalContextManager(new AsyncLocalStorageContextManager());
  const span = { traceId: "0af7651916cd43dd8448eb211c80319c", spanId: "b7ad6b7169203331", traceFlags: 1 };
  const explicit = `00-${"1".repeat(32)}-${"2".repeat(16)}-00`;
  const outbox = new FakeOutbox();
  await context.with(trace.setSpanContext(context.active(), span), () =>
    outbox.enqueue(tx, [EVENT, { ...EVENT, traceparent: explicit }, { ...EVENT, traceparent: "" }]),
  );
  await context.with(trace.setSpanContext(context.active(), INVALID_SPAN_CONTEXT), () => outbox.enqueue(tx, EVENT));
  await outbox.enqueue(tx, EVENT);
  const expected = [`00-${span.traceId}-${span.spanId}-01`, explicit, undefined, undefined, undefined];
  assert.deepEqual(outbox.events.map((event) => event.headers.traceparent), expected);
});

test("the inbox reports a record that it cannot remove", async () => {
  const denied = Object.assign(new Error("DELETE denied"), { errno: 1142 });
  const query = ({ sql }: { sql: string }) => (sql.startsWith("delete") ? Promise.reject(denied) : Promise.resolve([{ affectedRows: 1 }]));
  const connection = { ...recordingConnection("mysql").tx, query };
  await assert.rejects(new Inbox().once(connection, "a", "1", () => assert.fail("failed")), /failed; roll back, or the event counts as handled: .*DELETE denied/);
});

test("the inbox deletes nothing after MySQL has rolled back a deadlock", async () => {
  const { tx, statements } = recordingConnection("mysql");
  const deadlock = new Error("query failed", { cause: { errno: 1213 } });
  await assert.rejects(new Inbox().once(tx, "a", "1", () => Promise.reject(deadlock)), deadlock);
  assert.equal(statements.length, 1);
});

test("FakeOutbox applies types, limits and unique keys", async () => {
  const outbox = new FakeOutbox<Tasks>();
  const mail = { type: "SendMail", payload: { to: "a" }, uniqueKey: "a" } as const;
  assert.equal(await outbox.enqueueTask(tx, [mail, mail, { type: "Sweep" }, { type: "Sweep" }]), 3);
  assert.equal(outbox.assertTask({ payload: { to: "a" } }).type, "SendMail");
  assert.throws(() => outbox.assertTask({ type: "Sweep" }), /found 2/);
  assert.throws(() => outbox.assertTask({ payload: { to: "b" } }), /found 0 in .*SendMail/s);
  const id = await outbox.enqueue(tx, EVENT);
  assert.equal(outbox.assertEvent({ key: "42" }).id, id);
  // @ts-expect-error the payload has the wrong type
  await outbox.enqueueTask(tx, { type: "SendMail", payload: { to: 1 } });
  // @ts-expect-error the task type is unknown
  await assert.rejects(outbox.enqueueTask(tx, { type: "" }), { field: "type" });
});

test("FakeInbox handles an event once", async () => {
  const inbox = new FakeInbox();
  const once = () => inbox.once(tx, "a", "1", () => undefined);
  await assert.rejects(inbox.once(tx, "a", "1", () => assert.fail()));
  assert.deepEqual([await once(), await once()], [true, false]);
  await inbox.forget(tx, "a", "1");
  assert.equal(await once(), true);
});

test("a handler's payload has the type and the value that JSON gives it", async () => {
  interface Typed {
    Plain: { at: Date; times: Date[]; note?: string | null; extra: object };
    Parsed: { at: Date };
    Bytes: Uint8Array;
  }
  const at = new Date(0);
  const handlers: TaskHandlers<Typed> = {
    Plain({ payload }) {
      const received: { at: string; times: string[]; note?: string | null } = payload;
      return JSON.stringify([received.at.slice(0, 4), received.times[0]?.length, received.note, payload.extra]);
    },
    Parsed: { parse: (payload) => ({ at: new Date((payload as { at: string }).at) }), run: ({ payload }) => String(payload.at.getTime()) },
    Bytes: ({ payload }) => payload.toString("hex"),
  };
  const outcomes = [
    await runTask(handlers, { type: "Plain", payload: { at, times: [at], note: null, extra: {} } }),
    await runTask(handlers, { type: "Parsed", payload: { at } }),
    await runTask(handlers, { type: "Bytes", payload: Uint8Array.of(255), contentType: "image/png" }),
  ];
  assert.deepEqual(outcomes, ['["1970",24,null,{}]', "0", "ff"].map((result) => ({ outcome: "complete", result })));
});

test("a task's text without a content type is refused with the remedy", async () => {
  await assert.rejects(new Outbox().enqueueTask(tx, { type: "T", payload: "hello" }), /not valid application\/json.*set contentType/);
});

test("an event's text without a content type fails with the remedy", async () => {
  const response = await webhookEndpoint({ secrets: SECRET, handler: () => undefined })(taskRequest({ body: "hello" }));
  assert.match(`${response.status} ${await response.text()}`, /^422 .*not JSON.*set contentType/);
});

test("handlers receive headers as text", async () => {
  const handler = ({ headers }: Delivery) => `${headers.get("X-Name") ?? ""} ${Object.fromEntries(headers)["x-name"] ?? ""}`;
  assert.deepEqual(await runTask({ T: handler }, { type: "T", headers: { "x-name": "김à" } }), { outcome: "complete", result: "김à 김à" });
  for (const encoding of ["utf8", "latin1"] as const) {
    const request = taskRequest({ headers: { "x-name": Buffer.from("é", encoding).toString("latin1") } });
    assert.equal(await (await webhookEndpoint({ secrets: SECRET, handler })(request)).text(), "é é");
  }
});

test("a cached statement is used only for rows of the same shape", async () => {
  const batches = [[{}], [{}, {}], [{ key: "k" }], [{ delayMs: 1 }, {}], [{}, { delayMs: 1 }], [{ availableAt: new Date() }, {}]];
  const texts = async (outbox: () => Outbox) => {
    const connections = [recordingConnection("postgres"), recordingConnection("mysql")];
    for (const { tx } of connections) {
      for (const batch of batches) await outbox().enqueue(tx, batch.map((options) => ({ ...EVENT, ...options })));
      for (const uniqueKey of ["", "k"]) await outbox().enqueueTask(tx, { type: "T", uniqueKey });
    }
    return connections.flatMap(({ statements }) => statements.map(({ sql }) => sql));
  };
  const shared = new Outbox();
  assert.deepEqual(await texts(() => shared), await texts(() => new Outbox()));
});

test("runTask returns the outcome", async () => {
  const handlers: TaskHandlers<Tasks> = {
    SendMail({ payload, attempt, uniqueKey }) {
      if (payload.to === "") throw new Fail("no address");
      return attempt === 1 ? new Defer("busy", { afterMs: 1500 }) : `${payload.to} ${String(uniqueKey)}`;
    },
    Sweep: () => assert.fail("broken"),
  };
  const mail = { type: "SendMail", payload: { to: "a" }, uniqueKey: "k" } as const;
  assert.deepEqual(await runTask(handlers, mail), { outcome: "defer", message: "busy", afterMs: 2000 });
  assert.deepEqual(await runTask(handlers, mail, 2), { outcome: "complete", result: "a k" });
  assert.deepEqual(await runTask(handlers, { ...mail, payload: { to: "" } }), { outcome: "fail", message: "no address" });
  assert.deepEqual(await runTask(handlers, { type: "Sweep" }), { outcome: "retry", message: "broken" });
  await assert.rejects(runTask<Record<string, unknown>>({}, mail), /no handler for the task type SendMail/);
});

test("runTask reports what waits", async () => {
  for (const [error, expected] of [
    [new Snooze("x", { afterMs: 0 }), { wait: "task", afterMs: 1000 }],
    [new HoldType("x", { retryAfter: "1.5" }), { wait: "type", retryAfter: "1.5" }],
    [new HoldType("x"), { wait: "type" }],
    [new Defer("x", { retryAfter: undefined }), {}],
    [new Defer("x", {} as { afterMs: number }), { afterMs: 1000 }],
  ] as const) {
    assert.deepEqual(await runTask({ T: () => error }, { type: "T" }), { outcome: "defer", message: "x", ...expected });
  }
});
