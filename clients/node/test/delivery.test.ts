import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, describe, test, type TestContext } from "node:test";
import { Fail, HoldType, Outbox, Retry, Snooze, type Transaction, withFailureHandler, withMaxAttempts } from "../src/index.js";
import { type DeliveryOptions, FakeOutbox, startDelivery } from "../src/testing/index.js";
import { Database, missing } from "./database.js";
import { libraries } from "./libraries.js";

const outbox = new Outbox();
const ORDER = { aggregateType: "order", aggregateId: 1, type: "Placed" };

for (const [server, name] of [["postgres", "pg"], ["mysql", "mysql2"]] as const) {
  describe(`delivery on ${server}`, { skip: missing(server) }, () => {
    const db = new Database(server);
    before(() => db.createEmpty());
    after(() => db.drop());

    async function commit(work: (tx: Transaction) => Promise<unknown>): Promise<void> {
      const library = libraries[server][name]?.(db.url) ?? assert.fail(name);
      await library.transaction(work).finally(() => library.close());
    }

    async function start(t: TestContext, handlers: DeliveryOptions["handlers"]) {
      const delivery = await startDelivery({ db: db.url, handlers, onError: () => undefined });
      t.after(() => delivery.stop());
      return delivery;
    }

    test("a batch grows, and is followed once", async (t) => {
      const calls: unknown[] = [];
      const delivery = await start(t, {
        async Page({ payload, batch = "" }) {
          calls.push(payload);
          await commit((tx) => outbox.addToBatch(tx, batch, [{ type: "Page", payload: 2, memberKey: "2" }]));
        },
        Sum: ({ payload }) => calls.push(payload),
      });
      await commit(async (tx) => {
        await outbox.addBatch(tx, "outer", [], { then: { type: "Sum", payload: 4 } });
        await outbox.addBatch(tx, "김 %41+", [{ type: "Page", payload: 1 }], { then: { type: "Sum", payload: 3 }, parent: "outer" });
      });
      await delivery.settle();
      assert.deepEqual(calls, [1, 2, 3, 4]);
    });

    test("a failure handler runs before settle reports the failure", async (t) => {
      const failures: unknown[] = [];
      const Pay = withFailureHandler(
        () => new Fail("declined"),
        ({ payload, failure }) => failures.push([payload, failure.uniqueKey, failure.mayHaveRun, failure.error.includes("declined")]),
      );
      const delivery = await start(t, { Pay });
      await commit((tx) => outbox.enqueueTask(tx, { type: "Pay", payload: 7, uniqueKey: "k" }));
      await assert.rejects(delivery.settle(), /declined/);
      assert.deepEqual(failures, [[7, "k", false, true]]);
    });

    test("a task is retried at once, its events are recorded, and later work is ignored", async (t) => {
      const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-01`;
      const events = [
        { ...ORDER, id: crypto.randomUUID(), payload: { total: 7 }, headers: { a: "김" }, schemaVersion: 2, traceparent },
        { ...ORDER, id: crypto.randomUUID(), type: "Drawn", payload: Buffer.of(255), contentType: "image/png", unordered: true },
      ];
      const attempts: number[] = [];
      const delivery = await start(t, {
        async Flaky({ attempt }) {
          if (attempts.push(attempt) < 3) throw new Retry("busy", { afterMs: 3600_000 });
          await commit((tx) => outbox.enqueue(tx, events));
        },
      });
      await commit((tx) => outbox.enqueueTask(tx, [{ type: "Flaky" }, { type: "Flaky", delayMs: 3600_000 }]));
      await commit((tx) => outbox.enqueue(tx, { ...ORDER, aggregateId: 2, delayMs: 3600_000 }));
      await delivery.settle();
      assert.deepEqual(attempts, [1, 2, 3]);
      const fake = new FakeOutbox();
      await commit((tx) => fake.enqueue(tx, events));
      assert.deepEqual(events.map(({ id }) => delivery.assertEvent({ id })), fake.events);
      assert.equal(delivery.events.length, 2);
    });

    test("snoozes and holds are skipped, and use no attempt", async (t) => {
      const outcomes = [new Snooze("not ready", { afterMs: 3600_000 }), new HoldType("quota", { retryAfter: "3600" })];
      const attempts: number[] = [];
      const delivery = await start(t, { Waits: ({ attempt }) => outcomes[attempts.push(attempt) - 1] });
      await commit((tx) => outbox.enqueueTask(tx, { type: "Waits" }));
      await delivery.settle();
      assert.deepEqual(attempts, [1, 1, 1]);
    });

    test("a handler's own limit applies, and its exception is named", async (t) => {
      const attempts: number[] = [];
      const delivery = await start(t, { Twice: withMaxAttempts(2, ({ attempt }) => (attempts.push(attempt), new RangeError("no disk"))) });
      await commit((tx) => outbox.enqueueTask(tx, { type: "Twice" }));
      await assert.rejects(delivery.settle(), /is failed: the handler threw an exception: RangeError: no disk/);
      assert.deepEqual(attempts, [1, 2]);
    });

    test("failed and unfinished tasks are named, and do not affect the next test", async (t) => {
      const first = await start(t, { Bad: () => new Fail("no address"), Slow: ({ signal }) => once(signal, "abort") });
      await commit((tx) => outbox.enqueueTask(tx, { type: "Bad" }));
      await assert.rejects(first.settle(), /task Bad \(row \d+\) is failed: .*no address/);
      await commit((tx) => outbox.enqueueTask(tx, { type: "Slow" }));
      await assert.rejects(first.settle({ timeoutMs: 100 }), /task Slow \(row \d+\) is (queued|running)/);
      await first.stop();
      await assert.rejects(first.settle(), /the process has ended \(0\)/);

      await commit((tx) => outbox.enqueue(tx, ORDER));
      const second = await start(t, { Slow: () => undefined });
      await second.settle();
      assert.deepEqual(second.events, []);
    });

    test("the database of OUTRIDER_DB is not used", async (t) => {
      t.after(() => delete process.env.OUTRIDER_DB);
      process.env.OUTRIDER_DB = db.url;
      const started = startDelivery({ db: undefined }).then((delivery) => delivery.stop());
      await assert.rejects(started, /db is required; pass the URL of a database that only tests use/);
    });

    test("the reason for a failed start is reported", () => assert.rejects(startDelivery({ db: db.url.replace(db.name, "absent") }), /has ended \(1\)\n.*absent/s));
  });
}

test("a missing binary is reported", async (t) => {
  const { OUTRIDER_BIN } = process.env;
  t.after(() => Object.assign(process.env, { OUTRIDER_BIN }));
  for (const [path, message] of [["", /install the package @outrider-dev\/cli-/], ["./absent", /absent ENOENT/]] as const) {
    process.env.OUTRIDER_BIN = path;
    await assert.rejects(startDelivery({ db: "unused" }), message);
  }
});
