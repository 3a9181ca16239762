import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { apiOutcome, HoldType, Snooze, taskEndpoint } from "../src/index.js";
import { Interruption } from "../src/outcome.js";
import { runTask } from "../src/testing/index.js";
import { load } from "./load.js";
import { SECRET, taskRequest } from "./request.js";

const { answers, errors } = load("api");

/** Returns the conclusion of a worker, in the terms of api.json. */
async function conclude(thrown: Error) {
  const result = await runTask({ T: () => Promise.reject(thrown) }, { type: "T" });
  if (result.outcome === "fail") return { outcome: "fail", retryAfter: undefined, message: result.message };
  assert.ok(result.outcome === "retry" || (result.outcome === "defer" && result.wait === "type"));
  return { outcome: result.outcome === "retry" ? "attempt" : "hold", retryAfter: result.retryAfter, message: result.message };
}

async function listen(t: TestContext, server: Server): Promise<string> {
  server.on("connection", (socket: Socket) => t.after(() => socket.on("error", () => undefined).destroy()));
  t.after(() => server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function closedAddress(t: TestContext): Promise<string> {
  const server = createServer();
  const address = await listen(t, server);
  await once(server.close(), "close");
  return address;
}

const post = async (url: string, init?: object) => (await fetch(`${url}/v1?key=secret`, { method: "POST", body: "x", ...init })).text();
const postTo = async (t: TestContext, listener: http.RequestListener, init?: object) => post(`http://${await listen(t, http.createServer(listener))}`, init);

function resolveAs(t: TestContext, ...result: unknown[]): void {
  t.mock.method(dns, "lookup", (_host: string, _options: object, done: (...values: unknown[]) => void) => setImmediate(done, ...result));
}

const failures: Record<string, (t: TestContext) => Promise<unknown>> = {
  refused: async (t) => post(`http://${await closedAddress(t)}`),
  unresolved(t) {
    resolveAs(t, Object.assign(new Error("getaddrinfo ENOTFOUND api.test"), { code: "ENOTFOUND", syscall: "getaddrinfo" }));
    return post("http://api.test");
  },
  closedBeforeHandshake: async (t) => post(`https://${await listen(t, createServer((socket) => socket.resume().end()))}`),
  resetDuringHandshake: async (t) => post(`https://${await listen(t, createServer((socket) => socket.once("data", () => socket.resetAndDestroy())))}`),
  async handshakeTimeout(t) {
    await fetch("data:,");
    // The default timeout is ten seconds, and Node.js does not export the class that has the option.
    const Agent = Reflect.get(globalThis, Symbol.for("undici.globalDispatcher.2")).constructor;
    return post(`https://${await listen(t, createServer())}`, { dispatcher: new Agent({ connectTimeout: 1 }) });
  },
  async untrusted(t) {
    const pem = readFileSync(join(__dirname, "../../../../scripts/kafka/tls.pem"));
    return post(`https://${await listen(t, https.createServer({ key: pem, cert: pem }))}`);
  },
  async proxyRefused(t) {
    t.after(http.setGlobalProxyFromEnv({ https_proxy: `http://${await closedAddress(t)}` }));
    return post(`https://${await listen(t, createServer(() => assert.fail("the proxy was not used")))}`);
  },
  closedAfterRequest: (t) => postTo(t, ({ socket }) => socket.end()),
  resetAfterRequest: (t) => postTo(t, ({ socket }) => socket.resetAndDestroy()),
  responseTimeout: (t) => postTo(t, () => undefined, { signal: AbortSignal.timeout(50) }),
  bodyCut: (t) => postTo(t, (_, response) => response.setHeader("content-length", 8).write("half", () => response.destroy())),
};

describe("api.json", () => {
  for (const { name, status, headers, body, outcome, retryAfter, message, ambiguous } of answers) {
    test(name, async () => {
      for (const form of [headers, new Headers(headers)]) {
        const result = await conclude(apiOutcome(status, form, body));
        assert.deepEqual(result, { outcome, retryAfter, message: message ?? result.message });
      }
      const response = await taskEndpoint({ secrets: SECRET, handlers: { T: () => apiOutcome(status, headers, body) } })(taskRequest());
      assert.equal(response.headers.get("outrider-ambiguous"), ambiguous ? "1" : null);
    });
  }
  for (const { name, failure, outcome } of [...errors, { name: "a reset during the handshake", failure: "resetDuringHandshake", outcome: "hold" }]) {
    test(name, async (t) => {
      const error = await (failures[failure] ?? assert.fail(failure))(t).then(() => assert.fail("the call has succeeded"), (reason) => reason);
      const result = await conclude(apiOutcome(new Error("an SDK has wrapped it", { cause: error })));
      assert.equal(result.outcome, outcome, result.message);
    });
  }
});

test("the errors of node:https hold the type before the handshake", async (t) => {
  const pem = readFileSync(join(__dirname, "../../../../scripts/kafka/tls.pem"));
  const addresses = [await closedAddress(t), await listen(t, createServer((socket) => socket.resume().end())), await listen(t, https.createServer({ key: pem, cert: pem }))];
  resolveAs(t, null, [{ address: "127.0.0.1", family: 4 }, { address: "::1", family: 6 }]);
  for (const address of [...addresses, addresses[0]?.replace("127.0.0.1", "api.test")]) {
    const [error] = await once(https.get(`https://${address}`), "error");
    assert.ok(apiOutcome(error) instanceof HoldType, error);
  }
});

test("an error that has a response is classified by it", async () => {
  const [headers, body] = [{ "retry-after": "7" }, { error: { code: "billing_not_active" } }];
  for (const members of [
    { status: 400, headers: new Headers(headers), error: body },
    { status: 400, response: { status: 400, headers, data: body } },
    { response: { statusCode: 400, headers, body: Buffer.from(JSON.stringify(body)) } },
    { response: new Response("read", { status: 400, headers }), data: body },
    { statusCode: 400, responseHeaders: headers, responseBody: JSON.stringify(body) },
  ]) {
    const { outcome, retryAfter } = await conclude(apiOutcome(new Error("wrapped", { cause: Object.assign(new Error("failed"), members) })));
    assert.deepEqual([outcome, retryAfter], ["hold", "7"]);
  }
  assert.equal((await conclude(apiOutcome({ status: 500, cause: { syscall: "connect" } }))).outcome, "attempt");
});

test("a message has no query, and an outcome passes unchanged", async () => {
  const { message } = await conclude(apiOutcome(new Error("failed", { cause: new Error("request to https://api.test/v1?key=secret failed; why?") })));
  assert.equal(message, "the API call failed: failed: request to https://api.test/v1 failed; why?");
  assert.equal(apiOutcome(404, {}, "Cannot POST /v1?key=secret").message, "the API answered 404: Cannot POST /v1");
  const snooze = new Snooze("not ready", { afterMs: 1000 });
  assert.equal(apiOutcome(snooze), snooze);
});

test("an interruption remains one, even if the client has translated it", async () => {
  const endpoint = taskEndpoint({ secrets: SECRET, handlers: { T: () => apiOutcome(new Error("Request was aborted.")) } });
  const response = await endpoint(new Request(taskRequest(), { signal: AbortSignal.abort(new Interruption()) }));
  assert.equal(response.headers.get("outrider-refusal"), "interrupted");
});

test("an unknown error is logged once for its class", (t) => {
  class UnknownError extends Error {}
  const warn = t.mock.method(console, "warn", () => undefined);
  for (const error of [new UnknownError("first"), new UnknownError("second"), new DOMException("late", "TimeoutError")]) apiOutcome(error);
  assert.deepEqual(warn.mock.calls.map((call) => String(call.arguments[0]).includes("UnknownError")), [true]);
});
