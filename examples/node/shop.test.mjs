// TEST_DATABASE_URL and OUTRIDER_DB must both name a test database with Outrider's tables.
import assert from "node:assert/strict";
import { test } from "node:test";
import { record, runTask, startDelivery } from "@outrider-dev/client/testing";
import { eq } from "drizzle-orm";
import { db, documents } from "./db.mjs";
import { handlers, outbox, placeOrder } from "./shop.mjs";

test("an order gets one receipt", async (t) => {
  const customer = crypto.randomUUID();
  const enqueued = record(outbox);
  t.after(() => enqueued.stop());

  await placeOrder(customer);

  await enqueued.assertEvent(db, { type: "OrderPlaced", payload: { customer } });
  const task = await enqueued.assertTask(db, { type: "WriteReceipt" });
  assert.deepEqual(await runTask(handlers, task), { outcome: "complete" });

  await runTask(handlers, task); // a duplicate
  assert.equal(await db.$count(documents, eq(documents.customer, customer)), 1);
});

test("an order is delivered", async (t) => {
  const delivery = await startDelivery({ db: process.env.TEST_DATABASE_URL, handlers });
  t.after(() => delivery.stop());
  const customer = crypto.randomUUID();
  await placeOrder(customer);
  await delivery.settle();
  delivery.assertEvent({ type: "OrderPlaced", payload: { customer } });
  assert.equal(await db.$count(documents, eq(documents.customer, customer)), 1);
});
