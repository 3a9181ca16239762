import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { drizzle } from "drizzle-orm/node-postgres";
import { apiOutcome, Inbox, type Listener, type ListenerEvent, type Listeners, Outbox, start, type TaskHandlers, withFailureHandler, withMaxAttempts } from "../src/index.js";
import { failureTask, FakeOutbox, runTask } from "../src/testing/index.js";
import { recordingConnection } from "./connection.js";
import { Database, missing } from "./database.js";

const read = (path: string) => readFileSync(join(__dirname, "../../../..", path), "utf8").replace(/^ +/gm, "");

test("the guide's code is part of an example or of a test", () => {
  const next = ["instrumentation", "lib/websites", "lib/worker"].map((name) => read(`examples/next/${name}.ts`)).join("");
  const tests = read("clients/node/test/libraries.test.ts") + read("clients/node/test/guide.test.ts").replaceAll(/: Listeners\b/g, "");
  const example = ["hello", "app", "shop", "shop.test"].map((name) => read(`examples/node/${name}.mjs`)).join("") + next + tests;
  const blocks = [...read("docs/guides/node.md").matchAll(/```[jt]s\n(.*?)```/gs)].map(([, code = ""]) => code);
  assert.notEqual(blocks.length, 0);
  // TestNext of test/examples reads the block of next.config.mjs.
  for (const code of blocks) assert.ok(example.includes(code) || code.includes("outputFileTracingIncludes"), code);
  const handler = blocks.find((code) => code.includes("apiOutcome")) ?? assert.fail("the guide has no handler");
  assert.ok(next.includes(handler) && tests.includes(handler));
});

test("the guide's handler uses an attempt only if the call may have been paid", async (t) => {
  let answer: RequestListener;
  const server = createServer((request, response) => answer(request, response.setHeader("connection", "close"))).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const apiUrl = `http://127.0.0.1:${port}`;
  const stored: string[][] = [];
  const pool = { query: (_sql: string, values: string[]) => stored.push(values) };
  const handlers: TaskHandlers<{ Classify: { site: string } }> = {
    Classify: withMaxAttempts(3, async ({ id, payload: { site }, signal }) => {
      const response = await fetch(apiUrl, { method: "POST", headers: { "Idempotency-Key": id }, body: site, signal }).catch((error) => {
        throw apiOutcome(error);
      });
      const text = await response.text();
      if (!response.ok) throw apiOutcome(response.status, response.headers, text);
      await pool.query("update websites set category = $1 where url = $2", [text, site]);
    }),
  };
  const run = () => runTask(handlers, { type: "Classify", payload: { site: "a.example" } });

  answer = (_, response) => response.writeHead(429, { "retry-after": "7" }).end("x");
  assert.deepEqual(await run(), { outcome: "defer", message: "the API answered 429: x", wait: "type", retryAfter: "7" });
  answer = (_, response) => response.setHeader("content-length", 8).write("half", () => response.destroy());
  assert.equal((await run()).outcome, "retry");
  answer = (_, response) => response.end("news");
  assert.deepEqual([await run(), stored], [{ outcome: "complete" }, [["news", "a.example"]]]);
  await once(server.close(), "close");
  assert.deepEqual(await run(), { outcome: "defer", message: `the API is unreachable: fetch failed: connect ECONNREFUSED 127.0.0.1:${port}`, wait: "type" });
});

test("the guide's listener keeps a view", { skip: missing("postgres"), timeout: 60_000 }, async (t) => {
  const server = new Database("postgres");
  await server.createEmpty();
  const database = server.url;
  const db = drizzle(database);
  const pool = db.$client;
  t.after(() => pool.end().then(() => server.drop()));
  await pool.query("create table order_view (id text primary key, state text)");
  const listeners: Listeners = {
    "order-view": {
      from: "earliest",
      handlers: {
        OrderPlaced: ({ aggregateId }) => pool.query("insert into order_view values ($1, 'placed') on conflict do nothing", [aggregateId]),
        OrderPaid: ({ aggregateId }) => pool.query("update order_view set state = 'paid' where id = $1", [aggregateId]),
      },
    },
  };
  const worker = await start({ database, listeners, createTables: true });
  try {
    await db.transaction((tx) => new Outbox().enqueue(tx, ["OrderPlaced", "Other", "OrderPaid"].map((type) => ({ aggregateType: "order", aggregateId: 7, type }))));
    while ((await pool.query("select from order_view where id = '7' and state = 'paid'")).rowCount === 0) await sleep(10, undefined, { signal: t.signal });
  } finally {
    await worker.stop();
  }
});

test("the guide's consumer and listener apply a duplicate once", { skip: missing("postgres") }, async (t) => {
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
  const handlers = {
    OrderPlaced: ({ listener, id, payload }) => db.transaction((tx) => new Inbox().once(tx, listener, id, () => writeInvoice(tx, payload))),
  } satisfies Listener["handlers"];
  for (const listener of ["billing", "mail", "mail"]) await handlers.OrderPlaced({ listener, id: "17", payload: listener } as ListenerEvent);
  assert.deepEqual(invoices, [{ total: 7 }, "mail"]);
});

test("the guide's failure handler reports a failure only if nothing was charged", async () => {
  const [charge, statuses] = [(order: number, key: string) => `${order} ${key}`, [] as string[]];
  const setStatus = (order: number, status: string) => statuses.push(`${order} ${status}`);
  const handlers: TaskHandlers<{ Charge: { order: number } }> = {
    Charge: withFailureHandler(
      ({ id, payload }) => charge(payload.order, id),
      ({ payload, failure }) => {
        if (!payload || failure.superseded || failure.canceled) return;
        return setStatus(payload.order, failure.mayHaveRun ? "in review" : "payment failed");
      },
    ),
  };
  for (const details of [{ mayHaveRun: true }, { mayHaveRun: false }, { superseded: true }, { canceled: true }]) {
    await runTask(handlers, failureTask({ type: "Charge", payload: { order: 7 } }, details));
  }
  assert.deepEqual(statuses, ["7 in review", "7 payment failed"]);
});

test("the guide's batch has a member for each page", async () => {
  const [outbox, { tx }, pages, upload] = [new FakeOutbox(), recordingConnection("postgres"), [1, 2], 7];
  const members = pages.map((page) => ({ type: "Analyze", payload: { page } }));
  await outbox.addBatch(tx, `upload-${upload}`, members, { then: { type: "Summarize", payload: { upload } } });
  assert.deepEqual([(await outbox.findBatch(tx, "upload-7"))?.total, outbox.batches.get("upload-7")?.then?.payload], [2, { upload }]);
});
