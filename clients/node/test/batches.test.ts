import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { BatchClosedError, BatchExistsError, type BatchStatus, newId, Outbox, type Transaction, TransactionRequiredError, UniqueKeyTakenError } from "../src/index.js";
import { FakeOutbox } from "../src/testing/index.js";
import { Database, missing, type Server } from "./database.js";
import { type Library, selected } from "./libraries.js";

const AWKWARD = `김 🎉 \\ ' ? $1 %s`;
const members = (...keys: string[]) => keys.map((memberKey) => ({ type: "Part", memberKey }));
const status = (counts: Partial<BatchStatus>) => ({ state: "Open", total: 0, pending: 0, running: 0, completed: 0, failed: 0, canceled: 0, thenId: undefined, ...counts });

for (const server of ["postgres", "mysql", "mariadb"] satisfies Server[]) {
  if (selected(server).length === 0) continue;
  describe(`batches on ${server}`, { skip: missing(server) }, () => {
    const db = new Database(server);
    before(() => db.create());
    after(() => db.drop());

    for (const [driver, connect] of selected(server)) {
      describe(driver, () => {
        let library: Library;
        before(() => (library = connect(db.url)));
        after(() => library.close());

        test("a batch is created, extended and canceled, and the fake agrees", async () => {
          const [name, child, thenId] = [newId() + AWKWARD, newId(), newId()];
          const then = { type: "Sum", id: thenId, payload: { text: AWKWARD }, headers: { a: "b" }, group: "g", priority: -3 };
          for (const outbox of [new Outbox(), new FakeOutbox()]) {
            await library.transaction(async (tx) => {
              assert.equal(await outbox.findBatch(tx, name), undefined);
              assert.equal(await outbox.cancelBatch(tx, name), false);
              await assert.rejects(outbox.addToBatch(tx, name, members("a")), BatchClosedError);
              assert.equal(await outbox.addBatch(tx, name, [...members("a", AWKWARD, "a"), { type: "Part" }], { then }), 3);
              await assert.rejects(outbox.addBatch(tx, name, members("z")), BatchExistsError);
              assert.equal(await outbox.addToBatch(tx, name, members(AWKWARD, "A", "A")), 1);
              assert.equal(await outbox.addBatch(tx, child, members("a"), { then: { type: "Sum" }, parent: name }), 1);
              assert.deepEqual(await outbox.findBatch(tx, name), status({ total: 5, pending: 5, thenId }));
              assert.deepEqual([await outbox.cancelBatch(tx, name), await outbox.cancelBatch(tx, name)], [true, false]);
              assert.equal(await outbox.addToBatch(tx, name, members("b")), 0);
              assert.deepEqual(await outbox.findBatch(tx, name), status({ state: "Canceled", total: 5, canceled: 5, thenId }));
            });
          }
          const [row] = await db.query(`select payload, priority from outbox_task_batches where task_id = '${thenId}'`);
          assert.deepEqual([JSON.parse(String(row?.payload)), row?.priority], [then.payload, -3]);
          assert.equal((await new Outbox().findBatch(library.root as Transaction, name))?.total, 5);
          await assert.rejects(new Outbox().addBatch(library.root as Transaction, newId(), []), TransactionRequiredError);
        });

        test("a member whose unique key is taken is an error, unless the batch has that member", async () => {
          for (const outbox of [new Outbox(), new FakeOutbox()]) {
            const [name, type] = [newId(), newId()];
            await library.transaction(async (tx) => {
              await outbox.addBatch(tx, name, [{ type, uniqueKey: "k", memberKey: "a" }]);
              assert.equal(await outbox.addToBatch(tx, name, [{ type, uniqueKey: "k", memberKey: "a" }]), 0);
              await assert.rejects(outbox.addToBatch(tx, name, [{ type, uniqueKey: "k", memberKey: "b" }]), UniqueKeyTakenError);
              await assert.rejects(outbox.addBatch(tx, newId(), [{ type, uniqueKey: "k" }]), UniqueKeyTakenError);
            });
          }
        });

        test("a task that is being canceled absorbs nothing", async () => {
          const [outbox, type, first, second] = [new Outbox(), newId(), newId(), newId()];
          const exports = (keys: string[], priority: number) => keys.map((key) => ({ type, uniqueKey: AWKWARD + key, priority }));
          await library.transaction(async (tx) => {
            await outbox.enqueueTask(tx, exports(["s", "l"], 0));
            await outbox.addBatch(tx, first, exports(["a", "r", "m"], 0));
          });
          await db.query(`update outbox_tasks set status = 'RUNNING', claimed_by = 'w' where task_type = '${type}' and batch is null`);
          await library.transaction(async (tx) => {
            await outbox.stopTaskByKey(tx, type, `${AWKWARD}s`);
            await outbox.cancelBatch(tx, first);
            assert.equal(await outbox.enqueueTask(tx, exports(["s", "l", "a"], 1)), 2);
            assert.equal(await outbox.replaceTask(tx, { type, uniqueKey: `${AWKWARD}r`, priority: 1 }), true);
            assert.equal(await outbox.addBatch(tx, second, exports(["m"], 1)), 1);
          });
          const rows = await db.query(`select concat_ws(' ', right(unique_key, 1), priority, claimed_by, batch) as task from outbox_tasks where task_type = '${type}' order by 1`);
          assert.deepEqual(
            rows.map((row) => String(row.task)),
            ["a 1", "l 0 w", `m 1 ${second}`, "r 1", "s 1 w++"],
          );
        });

        test("a completed batch refuses members, and canceling it stops the task that follows", async () => {
          const [outbox, name, then] = [new Outbox(), newId(), { type: "Sum", id: newId() }];
          await library.transaction((tx) => outbox.addBatch(tx, name, [], { then }));
          await db.query(`update outbox_task_batches set status = 'COMPLETED', ended_at = 1 where name = '${name}'`);
          await library.transaction(async (tx) => {
            await outbox.enqueueTask(tx, then);
            await assert.rejects(outbox.addToBatch(tx, name, members("a")), BatchClosedError);
            assert.equal(await outbox.cancelBatch(tx, name), true);
            assert.equal((await outbox.findTask(tx, then.id))?.state, "Canceled");
          });
        });

        test("a missing table names its command", async () => {
          const outbox = new Outbox({ schema: server === "postgres" ? "absent" : "sys" });
          await assert.rejects(outbox.findBatch(library.root as Transaction, "b"), /outbox_task_batches.*create the table.*outrider migrate up --set tasks/);
        });
      });
    }
  });
}
