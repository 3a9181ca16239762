import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { drizzle } from "drizzle-orm/node-postgres";
import { HoldType, Inbox, type TaskHandlers } from "../src/index.js";
import { runTask } from "../src/testing/index.js";
import { Database, missing } from "./database.js";

const read = (path: string) => readFileSync(join(__dirname, "../../../..", path), "utf8").replace(/^ +/gm, "");

test("the guide's code is part of the example or of a test", () => {
  const example = ["hello", "app", "shop", "shop.test"].map((name) => read(`examples/node/${name}.mjs`)).join("") + read("clients/node/test/libraries.test.ts") + read("clients/node/test/guide.test.ts");
  const blocks = [...read("docs/guides/node.md").matchAll(/```js\n(.*?)```/gs)];
  assert.notEqual(blocks.length, 0);
  for (const [, code = ""] of blocks) assert.ok(example.includes(code), code);
});

test("the guide's handler passes on a 429", async (t) => {
  const apiUrl = "http://127.0.0.1/classify";
  const handlers: TaskHandlers = {
    Classify: async ({ id, body, signal }) => {
      const response = await fetch(apiUrl, { method: "POST", headers: { "Idempotency-Key": id }, body, signal });
      const text = await response.text();
      if (response.status === 429) throw new HoldType(text, { retryAfter: response.headers.get("Retry-After") });
      if (!response.ok) throw new Error(`HTTP ${response.status}: ${text}`);
      return text;
    },
  };
  for (const [init, expected] of [
    [{ status: 429, headers: { "retry-after": "7" } }, { outcome: "defer", message: "x", wait: "type", retryAfter: "7" }],
    [{ status: 429 }, { outcome: "defer", message: "x", wait: "type" }],
    [{ status: 200 }, { outcome: "complete", result: "x" }],
  ] as const) {
    t.mock.method(globalThis, "fetch", () => Promise.resolve(new Response("x", init)));
    assert.deepEqual(await runTask(handlers, { type: "Classify" }), expected);
  }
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
