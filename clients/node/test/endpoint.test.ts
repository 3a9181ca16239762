import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { createServer, type IncomingMessage, request as httpRequest, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import express from "express";
import { type Task, type TaskAttempt, type TaskHandlers, taskEndpoint, toExpress, verifyWebhook, webhookEndpoint, withMaxAttempts } from "../src/index.js";
import { runTask } from "../src/testing/index.js";
import { probeRequest, SECRET, taskRequest } from "./request.js";

const endpoint = (handlers: TaskHandlers) => taskEndpoint({ secrets: SECRET, handlers, maxBodyBytes: 100, onError: () => undefined });
const echo = endpoint({ "청구à": (task) => JSON.stringify([task.id, task.attempt, task.payload]) });

async function listen(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

const servers: Record<string, () => RequestListener> = {
  "node:http": () => toExpress(echo),
  "Express before a parser": () => express().post("/", toExpress(echo)).use(express.json()),
  "Express after an unrelated parser": () => express().use(express.urlencoded()).post("/", toExpress(echo)),
  "Express after express.raw": () => express().use(express.raw({ type: "*/*" })).post("/", toExpress(echo)),
  "Express with rawBody": () => express().use(express.json({ verify: (request, _response, rawBody) => void Object.assign(request, { rawBody }) })).post("/", toExpress(echo)),
};
for (const [name, listener] of Object.entries(servers)) {
  test(`${name} runs a task`, async (t) => {
    const url = await listen(t, listener());
    const response = await fetch(taskRequest({ url, type: "청구à", body: '{ "a": 1 }', headers: { "outrider-attempt": "3" } }));
    assert.deepEqual([response.status, await response.text()], [200, '["17",3,{"a":1}]']);
  });
}

test("Express passes a probe to the endpoint", async (t) => {
  const response = await fetch(probeRequest(await listen(t, express().all("/", toExpress(echo)))));
  assert.deepEqual([response.status, await response.text()], [200, "청구à\n"]);
});

test("a task can run again after its handler has failed", async () => {
  const failing = endpoint({ T: () => Promise.reject(new Error("no disk")) });
  assert.deepEqual([(await failing(taskRequest())).status, (await failing(taskRequest())).status], [500, 500]);
});

test("a result is truncated to 1 MiB", async () => {
  const response = await endpoint({ T: () => "x" + "😀".repeat(1 << 18) })(taskRequest());
  assert.ok((await response.text()) === "x" + "😀".repeat((1 << 18) - 4) + " [truncated]");
});

test("a consumed body makes the task wait, and names the fix", async (t) => {
  const url = await listen(t, express().use(express.json()).post("/", toExpress(echo)));
  const response = await fetch(taskRequest({ url }));
  assert.equal(response.status, 503);
  assert.match(await response.text(), /before app.use\(express.json\(\)\)/);

  const read = taskRequest();
  await read.json();
  assert.equal((await echo(read)).status, 503);
  assert.throws(() => verifyWebhook(SECRET, {}, {} as string), /raw body/);
});

for (const [name, length, body] of [["declared", { "content-length": "1000000000" }, "x"], ["chunked", {}, "x".repeat(101)]] as const) {
  test(`a ${name} oversized body is refused before it ends`, async (t) => {
    const request = httpRequest(await listen(t, toExpress(echo)), { method: "POST", headers: { ...Object.fromEntries(taskRequest().headers), ...length } });
    t.after(() => request.destroy());
    request.write(body);
    const [response] = (await once(request, "response")) as [IncomingMessage];
    assert.deepEqual([response.statusCode, response.headers.connection], [413, "close"]);
  });
}

test("the signal is aborted when the worker disconnects", async (t) => {
  const steps = new EventEmitter();
  const url = await listen(t, toExpress(endpoint({ T: ({ signal }) => (steps.emit("started", signal), once(signal, "abort")) })));
  const worker = new AbortController();
  const rejected = assert.rejects(fetch(taskRequest({ url }), { signal: worker.signal }));
  const [signal] = (await once(steps, "started")) as [AbortSignal];
  assert.equal(signal.aborted, false);
  worker.abort();
  await Promise.all([rejected, once(signal, "abort")]);
});

test("a handler keeps its ID and unique key after the worker has disconnected", async (t) => {
  const steps = new EventEmitter();
  const slow = endpoint({ T: ({ signal }) => (steps.emit("started", signal), once(steps, "end")), Quick: () => undefined });
  const url = await listen(t, toExpress((request) => slow(request).finally(() => steps.emit("answered"))));
  const headers = { "outrider-unique": "k" };
  const send = async (id: string) => (await fetch(taskRequest({ url, id, type: "Quick", headers }))).status;
  const worker = new AbortController();
  const rejected = assert.rejects(fetch(taskRequest({ url, id: "first", headers }), { signal: worker.signal }));
  const [signal] = (await once(steps, "started")) as [AbortSignal];
  worker.abort();
  await Promise.all([rejected, once(signal, "abort")]);
  assert.deepEqual([await send("first"), await send("replacement")], [429, 429]);
  steps.emit("end");
  await once(steps, "answered");
  assert.deepEqual([await send("first"), await send("replacement")], [204, 204]);
});

test("a closing server completes its task, and does not keep the connection for another", async (t) => {
  const server: Server = express().all("/", toExpress(endpoint({ Open: () => undefined, Close: () => void server.close() }))).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  for (const [type, connection] of [["Open", "keep-alive"], ["Close", "close"]] as const) {
    const response = await fetch(taskRequest({ url, type }));
    assert.deepEqual([response.status, response.headers.get("connection")], [204, connection]);
  }
});

test("inherited properties are not handlers", async () => {
  for (const type of ["constructor", "toString", "__proto__"]) assert.equal((await echo(taskRequest({ type }))).status, 503);
});

test("unusable handlers are refused at the start", () => {
  for (const type of ["", " a", "a\n"]) assert.throws(() => endpoint({ [type]: () => undefined }), /header cannot carry/);
  assert.throws(() => endpoint({ T: undefined as never }), /handlers.T must be a function/);
});

test("parse validates the payload", async () => {
  const parse = (payload: unknown) => (typeof payload === "number" ? payload : assert.fail("expected a number"));
  const typed = taskEndpoint<{ T: number }>({ secrets: SECRET, handlers: { T: { parse, run: (task) => task.payload.toFixed(1) } } });
  assert.equal(await (await typed(taskRequest({ body: "7" }))).text(), "7.0");
  const refused = await typed(taskRequest());
  assert.deepEqual([refused.status, await refused.text()], [422, "the payload cannot be decoded: expected a number"]);
});

test("withMaxAttempts keeps a handler's form and types, and leaves the original unchanged", async () => {
  const original = (task: Task<{ n: number }>) => `${task.payload.n} of ${task.maxAttempts}`;
  const limited: (task: TaskAttempt<{ n: number }>) => string = withMaxAttempts(2, original);
  const handlers: TaskHandlers<{ Original: { n: number }; Named: { n: number }; Inline: { at: Date }; Parsed: Date }> = {
    Original: original,
    Named: limited,
    Inline: withMaxAttempts(1, ({ payload, lastAttempt }) => `${payload.at.slice(0, 4)} ${lastAttempt}`),
    Parsed: withMaxAttempts(3, { parse: (text) => new Date(String(text)), run: ({ payload, maxAttempts }) => `${payload.getTime()} of ${maxAttempts}` }),
  };
  const outcomes = [
    await runTask(handlers, { type: "Original", payload: { n: 1 } }),
    await runTask(handlers, { type: "Named", payload: { n: 1 } }),
    await runTask(handlers, { type: "Inline", payload: { at: new Date(0) } }),
    await runTask(handlers, { type: "Parsed", payload: new Date(7) }),
  ];
  assert.deepEqual(outcomes, ["1 of undefined", "1 of 2", "1970 true", "7 of 3"].map((result) => ({ outcome: "complete", result })));
  const untyped = await runTask({ T: withMaxAttempts(4, ({ maxAttempts }) => String(maxAttempts)) }, { type: "T" });
  assert.deepEqual(untyped, { outcome: "complete", result: "4" });
  for (const limit of [0, 1.5, NaN, "3" as never]) assert.throws(() => withMaxAttempts(limit, original), /must be a positive integer/);
  assert.throws(() => withMaxAttempts(1, {} as never), /must be a function/);
});

test("a separate endpoint reports that it cannot apply withMaxAttempts", (t) => {
  const warn = t.mock.method(console, "warn", () => undefined);
  const handler = withMaxAttempts(2, () => undefined);
  endpoint({ Plain: () => undefined, Limited: handler });
  assert.equal(warn.mock.callCount(), 1);
  assert.match(warn.mock.calls[0]?.arguments[0], /Limited.*types\[\]\.max_attempts/);
  assert.throws(() => webhookEndpoint({ secrets: SECRET, handler: handler as never }), /cannot use withMaxAttempts/);
});

test("every kind of failure has a message", async () => {
  const cases: [thrown: unknown, message: string, reported?: string][] = [
    [new TypeError("fetch failed", { cause: new Error("refused") }), "fetch failed: refused", "Error: refused; wrapped in TypeError: fetch failed"],
    [new RangeError(), "RangeError"],
    ["a string", "a string"],
    [{ status: 7 }, "{ status: 7 }"],
    [undefined, "undefined"],
  ];
  for (const [thrown, message, reported = message] of cases) {
    const handlers = { T: () => Promise.reject(thrown) };
    const response = await endpoint(handlers)(taskRequest());
    assert.deepEqual([response.status, await response.text()], [500, `the handler threw an exception: ${reported}`]);
    assert.deepEqual(await runTask(handlers, { type: "T" }), { outcome: "retry", message });
  }
  assert.equal((await endpoint({ T: () => new Response(null, { status: 400 }) })(taskRequest())).status, 500);
});

test("runTask passes any unique key and the schema version", async () => {
  const T = (task: Task) => `${task.uniqueKey ?? ""}|${task.schemaVersion ?? ""}`;
  assert.deepEqual(await runTask({ T }, { type: "T", uniqueKey: " 김+%\n", schemaVersion: "2" }), { outcome: "complete", result: " 김+%\n|2" });
});

test("a webhook endpoint verifies and decodes an event", async () => {
  const seen: unknown[] = [];
  const webhook = webhookEndpoint({ secrets: SECRET, handler: ({ id, payload }) => seen.push([id, payload]) });
  assert.equal((await webhook(taskRequest({ body: "김", headers: { "content-type": "text/plain" } }))).status, 204);
  assert.equal((await webhook(taskRequest({ headers: { "webhook-id": "18" } }))).status, 401);
  assert.deepEqual(seen, [["17", "김"]]);
});
