import { drizzle } from "drizzle-orm/postgres-js";
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import mysql from "mysql2/promise";
import pg from "pg";
import postgres from "postgres";
import { newId, Outbox, type Queryable, type Transaction } from "../src/index.js";
import { FakeOutbox } from "../src/testing/index.js";
import { Database, missing, type Server } from "./database.js";
import { libraries } from "./libraries.js";

const TEXT = "김 🎉 é";
const AT = new Date("2040-02-03T04:05:06.789Z");
const NEW = { attempts: 0, dueAt: undefined, lastError: undefined, result: undefined };
const outbox = new Outbox();

async function cli(...args: string[]): Promise<string> {
  return (await promisify(execFile)(process.env.OUTRIDER_BIN ?? "outrider", args)).stdout;
}

/** Checks the states that the fake also has. */
async function checkWaitingTasks(subject: Outbox, tx: Transaction): Promise<void> {
  const [type, first, second] = [newId(), newId(), newId()];
  await subject.enqueueTask(tx, { type, id: first, uniqueKey: TEXT });
  assert.deepEqual(await subject.findTask(tx, first.toUpperCase()), { ...NEW, id: first, state: "Queued" });
  await subject.replaceTask(tx, { type, id: second, uniqueKey: TEXT, availableAt: AT });
  assert.equal(await subject.findTask(tx, first), undefined);
  assert.deepEqual(await subject.findTaskByKey(tx, type, TEXT), { ...NEW, id: second, state: "Scheduled", dueAt: AT });
  await subject.cancelTask(tx, type, TEXT);
  assert.equal(await subject.findTaskByKey(tx, type, TEXT), undefined);
  assert.deepEqual(await subject.findTask(tx, second), { ...NEW, id: second, state: "Canceled", dueAt: AT });

  await subject.enqueueTask(tx, [{ type, id: first }, { type, uniqueKey: TEXT }]);
  for (const found of [true, false]) {
    assert.equal(await subject.stopTask(tx, "no UUID"), false);
    assert.equal(await subject.stopTask(tx, first.toUpperCase()), found);
    assert.equal(await subject.stopTaskByKey(tx, type, TEXT), found);
  }
  assert.equal((await subject.findTask(tx, first))?.state, "Canceled");
}

test("the fake finds tasks", () => checkWaitingTasks(new FakeOutbox(), {} as Transaction));

test("an ID that is not a string is refused", () => assert.rejects(outbox.findTask({} as Queryable, true as never), { field: "id" }));

for (const server of ["postgres", "mysql", "mariadb"] satisfies Server[]) {
  describe(`lookups on ${server}`, { skip: missing(server) }, () => {
    const db = new Database(server);
    before(() => db.create());
    after(() => db.drop());

    for (const [name, connect] of Object.entries(libraries[server])) {
      test(`${name} finds tasks in and outside a transaction`, async (t) => {
        const library = connect(db.url);
        t.after(() => library.close());
        await library.transaction((tx) => checkWaitingTasks(outbox, tx));

        const [type, id, root] = [newId(), newId(), library.root as Queryable];
        await library.transaction((tx) => outbox.enqueueTask(tx, { type, id, uniqueKey: "k", once: true, availableAt: AT }));
        await db.query(`update outbox_tasks set attempts = 2, error = '${TEXT}' where task_type = '${type}'`);
        assert.deepEqual(await outbox.findTask(root, id), { ...NEW, id, state: "Retrying", attempts: 2, dueAt: AT, lastError: TEXT });
        await db.query(`update outbox_tasks set status = 'RUNNING', claimed_by = 'w' where task_type = '${type}'`);
        await assert.rejects(outbox.stopTask(root as Transaction, id), { name: "TransactionRequiredError" });
        await library.transaction(async (tx) => assert.deepEqual([await outbox.stopTask(tx, id), await outbox.stopTaskByKey(tx, type, "k")], [true, true]));
        assert.equal((await outbox.findTask(root, id))?.state, "Cancel requested");
        await db.query(`update outbox_tasks set status = 'DONE', result = '{"a": "${TEXT}"}' where task_type = '${type}'`);
        assert.deepEqual(await outbox.findTaskByKey(root, type, "k"), { ...NEW, id, state: "Completed", attempts: 2, dueAt: AT, result: `{"a": "${TEXT}"}` });
        await db.query(`update outbox_tasks set result = 'start [truncated]' where task_type = '${type}'`);
        assert.equal((await outbox.findTask(root, id))?.resultTruncated, true);

        await db.query(`update outbox_tasks set status = 'FAILED', failed_key = 'k', unique_key = null, unique_kept = false where task_type = '${type}'`);
        assert.equal((await outbox.findTaskByKey(root, type, "k"))?.state, "Failed");
        await library.transaction(async (tx) => assert.deepEqual([await outbox.cancelTask(tx, type, "k"), await outbox.cancelTask(tx, type, "k")], [true, false]));
      });
    }

    for (const style of server === "postgres" ? (["camel", "pascal", "kebab"] as const) : []) {
      test(`Drizzle finds tasks if postgres.js renames columns to ${style} case`, async (t) => {
        const client = postgres(db.url, { transform: postgres[style] });
        t.after(() => client.end());
        await drizzle({ client }).transaction((tx) => checkWaitingTasks(outbox, tx));
      });
    }

    test("a lookup needs only the printed grant", async (t) => {
      const own = new Database(server);
      await own.createEmpty();
      await own.query(`create user ${own.name}`);
      const url = Object.assign(new URL(own.url), { username: own.name, password: "" }).href;
      const pool = server === "postgres" ? new pg.Pool({ connectionString: url }) : mysql.createPool(url);
      t.after(async () => {
        await pool.end();
        await own.drop();
        await db.query(`drop user ${own.name}`);
      });
      const grant = async (features: string): Promise<void> => {
        const printed = await cli("migrate", "grants", "--db", own.url, "--tasks", "--role", `app=${own.name}`, "--with", features);
        for (const line of printed.split("\n")) if (line.startsWith("grant")) await own.query(line);
      };
      await cli("migrate", "up", "--db", own.url, "--set", "tasks");
      await own.query("insert into outbox_tasks (task_type, unique_key, status) values ('T', 'k', 'RUNNING')");
      await grant("tasks");
      await assert.rejects(outbox.findTaskByKey(pool, "T", "k"), { name: "DatabaseError", message: /outrider migrate grants --with task-lookup/ });
      const app = libraries[server][server === "postgres" ? "pg" : "mysql2"]?.(url) ?? assert.fail(server);
      try {
        await app.transaction((tx) => outbox.enqueueTask(tx, { type: "T", uniqueKey: "k" }));
        await assert.rejects(app.transaction((tx) => outbox.stopTask(tx, newId())), /--with task-lookup/);
      } finally {
        await app.close();
      }
      await grant("task-lookup");
      const found = await outbox.findTaskByKey(pool, "T", "k");
      assert.deepEqual([found?.state, found?.id === undefined], ["Running", false]);
    });
  });
}
