import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { drizzle } from "drizzle-orm/node-postgres";
import { HoldType, Inbox, type TaskHandlers, withFailureHandler, withMaxAttempts } from "../src/index.js";
import { failureTask, FakeOutbox, runTask } from "../src/testing/index.js";
import { recordingConnection } from "./connection.js";
import { Database, missing } from "./database.js";

const read = (path: string) => readFileSync(join(__dirname, "../../../..", path), "utf8").replace(/^ +/gm, "");

test("the guide's code is part of an example or of a test", () => {
  const next = ["instrumentation", "lib/websites", "lib/worker"].map((name) => read(`examples/next/${name}.ts`)).join("");
  const tests = read("clients/node/test/libraries.test.ts") + read("clients/node/test/guide.test.ts");
  const example = ["hello", "app", "shop", "shop.test"].map((name) => read(`examples/node/${name}.mjs`)).join("") + next + tests;
  const blocks = [...read("docs/guides/node.md").matchAll(/```[jt]s\n(.*?)```/gs)].map(([, code = ""]) => code);
  assert.notEqual(blocks.length, 0);
  // TestNext of test/examples reads the block of next.config.mjs.
  for (const code of blocks) assert.ok(example.includes(code) || code.includes("outputFileTracingIncludes"), code);
  const handler = blocks.find((code) => code.includes("HoldType")) ?? assert.fail("the guide has no handler");
  assert.ok(next.includes(handler) && tests.includes(handler));
});

test("the guide's handler uses an attempt only if the call may have been paid", async (t) => {
  let answer: RequestListener;
  const server = createServer((request, response) => answer(request, response.setHeader("connection", "close"))).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  let apiUrl = `http://127.0.0.1:${port}`;
  const stored: string[][] = [];
  const pool = { query: (_sql: string, values: string[]) => stored.push(values) };
  const handlers: TaskHandlers<{ Classify: { site: string } }> = {
    Classify: withMaxAttempts(3, async ({ id, payload: { site }, signal }) => {
      const response = await fetch(apiUrl, { method: "POST", headers: { "Idempotency-Key": id }, body: site, signal }).catch((error) => {
        const cause = error.cause?.errors?.[0] ?? error.cause; // one error per address
        const unsent = ["connect", "getaddrinfo"].includes(cause?.syscall) || /CONNECT_TIMEOUT|CERT|UNABLE_TO_VERIFY/.test(cause?.code);
        throw unsent ? new HoldType("the API is unreachable", { cause }) : error;
      });
      const text = await response.text();
      if ([401, 429, 502, 503, 529].includes(response.status)) throw new HoldType(text, { retryAfter: response.headers.get("Retry-After") });
      if (!response.ok) throw new Error(`HTTP ${response.status}: ${text}`);
      await pool.query("update websites set category = $1 where url = $2", [text, site]);
    }),
  };
  const run = () => runTask(handlers, { type: "Classify", payload: { site: "a.example" } });

  for (const status of [401, 429, 502, 503, 529]) {
    answer = (_, response) => response.writeHead(status, { "retry-after": "7" }).end("x");
    assert.deepEqual(await run(), { outcome: "defer", message: "x", wait: "type", retryAfter: "7" });
  }
  for (answer of [
    (_, response) => response.writeHead(504).end(),
    (request) => request.socket.resetAndDestroy(),
    (_, response) => response.setHeader("content-length", 8).write("half", () => response.destroy()),
  ] satisfies RequestListener[]) {
    assert.equal((await run()).outcome, "retry");
  }
  answer = (_, response) => response.end("news");
  assert.deepEqual([await run(), stored], [{ outcome: "complete" }, [["news", "a.example"]]]);

  const isHeld = async (cause: RegExp) => {
    const { message, ...outcome } = { message: "", ...(await run()) };
    assert.deepEqual(outcome, { outcome: "defer", wait: "type" });
    assert.match(message, cause);
  };
  await once(server.close(), "close");
  await isHeld(/unreachable: connect ECONNREFUSED/);
  const pem = read("scripts/kafka/tls.pem");
  const untrusted = https.createServer({ key: pem, cert: pem }).listen(0, "127.0.0.1");
  t.after(() => untrusted.close());
  await once(untrusted, "listening");
  apiUrl = `https://127.0.0.1:${(untrusted.address() as AddressInfo).port}`;
  await isHeld(/certificate/);
  apiUrl = `http://api.test:${port}`;
  const unknown = Object.assign(new Error("ENOTFOUND"), { code: "ENOTFOUND", syscall: "getaddrinfo" });
  const addresses = [{ address: "127.0.0.1", family: 4 }, { address: "::1", family: 6 }];
  for (const [error, cause] of [[unknown, /ENOTFOUND/], [null, /ECONNREFUSED/]] as const) {
    t.mock.method(dns, "lookup", (_host: string, _options: object, done: (...result: unknown[]) => void) => setImmediate(done, error, addresses));
    await isHeld(cause);
  }
  // A real connect timeout takes ten seconds.
  const timeout = Object.assign(new Error("Connect Timeout Error"), { code: "UND_ERR_CONNECT_TIMEOUT" });
  t.mock.method(globalThis, "fetch", () => Promise.reject(new TypeError("fetch failed", { cause: timeout })));
  await isHeld(/Connect Timeout/);
});

test("the guide's consumer applies a duplicate once", { skip: missing("postgres") }, async (t) => {
  const database = new Database("postgres");
  await database.create();
  const db = drizzle(database.url);
  t.after(() => db.$client.end().then(() => database.drop()));
  const invoices: unknown[] = [];
  const writeInvoice = (_tx: unknown, order: unknown) => invoices.push(order);
  const record = { message: { headers: { id: Buffer.from("17") }, value: Buffer.from('{"total":7}') } };
  const consumer = { run: ({ eachMessage }: { eachMessage(next: typeof record): Promise<void> }) => eachMessage(record).then(() => eachMessage(record)) };
  await consumer.run({
    async eachMessage({ message }) {
      const id = message.headers.id.toString();
      const order = JSON.parse(message.value.toString());
      await db.transaction((tx) => new Inbox().once(tx, "billing", id, () => writeInvoice(tx, order)));
    },
  });
  assert.deepEqual(invoices, [{ total: 7 }]);
});

test("the guide's failure handler reports a failure only if nothing was charged", async () => {
  const [charge, statuses] = [(order: number, key: string) => `${order} ${key}`, [] as string[]];
  const setStatus = (order: number, status: string) => statuses.push(`${order} ${status}`);
  const handlers: TaskHandlers<{ Charge: { order: number } }> = {
    Charge: withFailureHandler(
      ({ id, payload }) => charge(payload.order, id),
      ({ payload, failure }) => payload && setStatus(payload.order, failure.mayHaveRun ? "in review" : "payment failed"),
    ),
  };
  for (const mayHaveRun of [true, false]) await runTask(handlers, failureTask({ type: "Charge", payload: { order: 7 } }, { mayHaveRun }));
  assert.deepEqual(statuses, ["7 in review", "7 payment failed"]);
});

test("the guide's batch has a member for each page", async () => {
  const [outbox, { tx }, pages, upload] = [new FakeOutbox(), recordingConnection("postgres"), [1, 2], 7];
  const members = pages.map((page) => ({ type: "Analyze", payload: { page } }));
  await outbox.addBatch(tx, `upload-${upload}`, members, { then: { type: "Summarize", payload: { upload } } });
  assert.deepEqual([(await outbox.findBatch(tx, "upload-7"))?.total, outbox.batches.get("upload-7")?.then?.payload], [2, { upload }]);
});
