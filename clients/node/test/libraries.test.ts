import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { drizzle } from "drizzle-orm/node-postgres";
import { type Kysely, sql } from "kysely";
import mysql from "mysql2/promise";
import pg from "pg";
import { sessionOf } from "../src/drivers/index.js";
import { DatabaseError, Inbox, newId, Outbox, type Transaction, TransactionRequiredError, ValidationError } from "../src/index.js";
import { FakeOutbox, record } from "../src/testing/index.js";
import { Database, missing, type Server } from "./database.js";
import { libraries, type Library, olderMysql, olderPg, selected } from "./libraries.js";

const AWKWARD = `김 🎉 \\ \\' "q" ? $1 :name \n\\x41`;
const BINARY = Buffer.from(Array.from({ length: 256 }, (_, i) => i));
const inbox = new Inbox();
const nothing = (): void => undefined;
const order = (type: string) => ({ aggregateType: "order", aggregateId: 1, type });
const handWritten = (type: string) => `insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('a', '1', '${type}')`;

for (const server of ["postgres", "mysql", "mariadb"] satisfies Server[]) {
  if (selected(server).length === 0) continue;
  describe(server, { skip: missing(server) }, () => {
    const db = new Database(server);
    before(() => db.create());
    after(() => db.drop());

    for (const [name, connect] of selected(server)) {
      describe(name, () => {
        let library: Library;
        before(() => (library = connect(db.url)));
        after(() => library.close());
        testOutbox(db, () => library);
        testChanges(db, () => library);
        testInbox(db, () => library);
        testRollback(db, () => library);
        testQueued(db, connect);
        if (server !== "postgres") testDuplicateLocks(db, connect);
      });
    }
    if (server === "postgres") testPostgres(db);
    else testMysql(db);
  });
}

function testDuplicateLocks(db: Database, connect: (url: string) => Library): void {
  const outbox = new Outbox();

  test("a duplicate locks only its key, and a finished task is no duplicate", async (t) => {
    const library = connect(db.url);
    t.after(() => library.close());
    const type = newId();
    const tasks = (...keys: string[]) => keys.map((uniqueKey) => ({ type, uniqueKey }));
    await library.transaction((tx) => outbox.enqueueTask(tx, tasks(AWKWARD, "done")));
    await library.transaction(async (tx) => {
      assert.equal(await outbox.enqueueTask(tx, tasks("x", AWKWARD, "x")), 1);
      await db.query(`insert into outbox_tasks (task_type) values ('${type}')`);
      await db.query(`update outbox_tasks set status = 'DONE' where task_type = '${type}' and unique_now = 'done.'`);
      assert.equal(await outbox.enqueueTask(tx, tasks("done")), 1);
    });
  });

  test("unique tasks need no privilege to read their keys", async (t) => {
    await db.query(`create user ${db.name}`);
    t.after(() => db.query(`drop user ${db.name}`));
    await db.query(`grant insert, select (asked), update on outbox_tasks to ${db.name}`);
    const library = connect(Object.assign(new URL(db.url), { username: db.name, password: "" }).href);
    const task = { type: newId(), uniqueKey: "k" };
    assert.equal(await library.transaction((tx) => outbox.enqueueTask(tx, [task, task])).finally(() => library.close()), 1);
  });
}

function testChanges(db: Database, library: () => Library): void {
  test("tasks are canceled, moved and replaced, and the test helpers follow", async (t) => {
    const [type, availableAt, real, fake] = [newId(), new Date("2031-02-03T04:05:06.789Z"), new Outbox(), new FakeOutbox()];
    const enqueued = record(real);
    t.after(() => enqueued.stop());
    await library().transaction(async (tx) => {
      for (const outbox of [real, fake]) {
        await outbox.enqueueTask(tx, [{ type, uniqueKey: "canceled" }, { type, uniqueKey: "moved", group: AWKWARD, priority: 1 }]);
        assert.ok(await outbox.replaceTask(tx, { type, uniqueKey: AWKWARD, payload: 1, delayMs: 60_000 }));
        assert.ok(await outbox.replaceTask(tx, { type, uniqueKey: AWKWARD, payload: 2, headers: { a: "b" }, priority: -2 }));
        for (const to of [{ delayMs: 1000 }, {}, undefined, { availableAt }]) assert.ok(await outbox.moveTask(tx, type, "moved", to));
        await assert.rejects(outbox.moveTask(tx, type, "moved", availableAt as object), ValidationError);
        assert.ok(await outbox.cancelTask(tx, type, "canceled"));
        assert.deepEqual([await outbox.cancelTask(tx, type, "canceled"), await outbox.moveTask(tx, type, "canceled")], [false, false]);
      }
      for (const tasks of [await enqueued.tasks(tx), fake.tasks]) {
        const summary = tasks.map((task) => [task.uniqueKey, task.payload, task.group, task.priority, task.availableAt]);
        assert.deepEqual(summary, [["moved", undefined, AWKWARD, 1, availableAt], [AWKWARD, 2, undefined, -2, undefined]]);
      }
    });
    const rows = await db.query(`select payload, group_key, priority, available_at from outbox_tasks where task_type = '${type}' and status = 'PENDING' order by id`);
    assert.deepEqual(rows.map((row) => [row.payload, row.group_key, row.priority, row.available_at === null]), [[null, AWKWARD, 1, false], [Buffer.from("2"), "", -2, true]]);
  });

  test("a running task gets a replacement, and a finished one keeps its key", async () => {
    const [type, outbox] = [newId(), new Outbox()];
    await db.query(`insert into outbox_tasks (task_type, unique_key, unique_kept, status, claimed_by) values ('${type}', 'running', false, 'RUNNING', 'w'), ('${type}', 'done', true, 'DONE', null)`);
    const results = await library().transaction(async (tx) => [
      await outbox.replaceTask(tx, { type, uniqueKey: "done" }),
      await outbox.cancelTask(tx, type, "running"),
      await outbox.replaceTask(tx, { type, uniqueKey: "running" }),
      await outbox.cancelTask(tx, type, "running"),
    ]);
    assert.deepEqual(results, [false, false, true, true]);
  });
}

function testOutbox(db: Database, library: () => Library): void {
  const outbox = new Outbox();
  const postgres = db.server === "postgres";
  const micros = (column: string) => (postgres ? `(extract(epoch from ${column}) * 1000000)::bigint::text` : `cast(${column} as char)`);
  const events = (type: string) => db.query(`select *, ${micros("available_at")} as micros from outbox_events where event_type = '${type}' order by id`);

  test("values arrive unchanged", async () => {
    const type = newId();
    const ids = await library().transaction((tx) =>
      outbox.enqueue(tx, [
        { aggregateType: AWKWARD, aggregateId: AWKWARD, type, key: AWKWARD, payload: AWKWARD, headers: { 이름: AWKWARD }, schemaVersion: 2 },
        { ...order(type), aggregateId: 2n ** 63n, payload: new Uint8Array([9, ...BINARY]).subarray(1), contentType: "image/png", unordered: true },
        { ...order(type), payload: { text: AWKWARD }, availableAt: new Date("9999-12-31T23:59:59.999Z") },
        { ...order(type), aggregateId: "2030-01-02T03:04:05.678Z", payload: "", availableAt: new Date(-1) },
        order(type),
      ]),
    );
    const rows = await events(type);
    const column = (name: string) => rows.map((row) => row[name]);
    assert.deepEqual(column("event_id"), postgres ? ids : ids.map((id) => Buffer.from(id.replaceAll("-", ""), "hex")));
    assert.deepEqual(column("payload"), [Buffer.from(AWKWARD), BINARY, Buffer.from(JSON.stringify({ text: AWKWARD })), Buffer.alloc(0), null]);
    assert.deepEqual(column("aggregate_id"), [AWKWARD, "9223372036854775808", "1", "2030-01-02T03:04:05.678Z", "1"]);
    assert.deepEqual(column("event_key"), [AWKWARD, "", null, null, null]);
    assert.deepEqual(column("micros"), [null, null, "253402300799999000", "-1000", null]);
    assert.deepEqual(column("content_type").slice(0, 2), ["application/json", "image/png"]);
    assert.equal(column("aggregate_type")[0], AWKWARD);
    const [headers] = column("headers");
    assert.deepEqual(typeof headers === "string" && !postgres ? JSON.parse(headers) : headers, { 이름: AWKWARD, schema_version: "2" });
  });

  test("a delay counts from the insert", async () => {
    const type = newId();
    const delayMs = 40 * 24 * 3600_000;
    const start = Date.now();
    await library().transaction((tx) => outbox.enqueue(tx, { ...order(type), delayMs }));
    const inserted = Number((await events(type))[0]?.micros) / 1000 - delayMs;
    assert.ok(inserted >= start - 1000 && inserted <= Date.now() + 1000, `${inserted} is not near ${start}`);
  });

  test("a rollback discards the rows, and a recording follows it", async (t) => {
    const type = newId();
    const enqueued = record(outbox);
    t.after(() => enqueued.stop());
    // Drizzle's own driver refuses its pool in the context of a transaction.
    const committed = AsyncResource.bind(() => enqueued.events(library().root));
    const rolledBack = library().transaction(async (tx) => {
      await outbox.enqueue(tx, { ...order(type), payload: { total: 7, currency: "KRW" } });
      await outbox.enqueueTask(tx, [{ type, uniqueKey: "a" }, { type, uniqueKey: "a" }]);
      await enqueued.assertEvent(tx, { type, payload: { total: 7 } });
      await enqueued.assertTask(tx, { type, uniqueKey: "a" });
      assert.deepEqual(await committed(), []);
      throw new Error("roll back");
    });
    await assert.rejects(rolledBack, /^Error: roll back$/);
    assert.deepEqual(await events(type), []);
    assert.deepEqual(await enqueued.tasks(library().root), []);
  });

  test("duplicate tasks are not counted", async () => {
    const type = newId();
    await library().transaction(async (tx) => {
      assert.equal(await outbox.enqueueTask(tx, { type, uniqueKey: AWKWARD, once: true }), true);
      assert.equal(await outbox.enqueueTask(tx, { type, uniqueKey: AWKWARD }), false);
      assert.equal(await outbox.enqueueTask(tx, [{ type, uniqueKey: AWKWARD }, { type, uniqueKey: "b" }, { type, uniqueKey: "b" }, { type }]), 2);
      assert.equal(await outbox.enqueueTask(tx, [{ type }, { type }]), 2);
      assert.equal(await outbox.enqueueTask(tx, []), 0);
    });
    const rows = await db.query(`select unique_key, unique_kept from outbox_tasks where task_type = '${type}' order by id`);
    assert.deepEqual(rows.map((row) => [row.unique_key, Boolean(row.unique_kept)]), [[AWKWARD, true], ["b", false], [null, false], [null, false], [null, false]]);
  });

  test("a batch can exceed one statement", { skip: db.server === "mariadb" && "covered on MySQL" }, async () => {
    const type = newId();
    const batch = Array.from({ length: 7300 }, () => ({ ...order(type), key: "k", contentType: "a/b", schemaVersion: 1, delayMs: 1 }));
    await library().transaction((tx) => outbox.enqueue(tx, batch));
    const [row] = await db.query(`select count(*) as n from outbox_events where event_type = '${type}'`);
    assert.equal(Number(row?.n), batch.length);
  });

  test("a refused batch writes nothing, and leaves the transaction usable", async () => {
    const type = newId();
    await library().transaction(async (tx) => {
      await assert.rejects(outbox.enqueue(tx, [order(type), { ...order(type), headers: { Type: "x" } }]), ValidationError);
      await outbox.enqueue(tx, order(type));
    });
    assert.equal((await events(type)).length, 1);
  });

  test("the pool or database object is refused", async () => {
    const root = library().root as Transaction;
    await assert.rejects(outbox.enqueue(root, order("x")), TransactionRequiredError);
    await assert.rejects(outbox.enqueueTask(root, { type: "x" }), TransactionRequiredError);
    await assert.rejects(inbox.once(root, "c", "x", () => assert.fail()), TransactionRequiredError);
  });

  test("a missing table names the command, and no payload", async () => {
    const absent = { schema: "absent" };
    const calls: [string, (tx: Transaction) => Promise<unknown>][] = [
      ["", (tx) => new Outbox(absent).enqueue(tx, { ...order("x"), payload: "confidential" })],
      [" --set tasks", (tx) => new Outbox(absent).enqueueTask(tx, { type: "x" })],
      [" --set inbox", (tx) => new Inbox(absent).once(tx, "c", "x", nothing)],
    ];
    for (const [flags, call] of calls) {
      await assert.rejects(library().transaction(call), (error: Error) => {
        assert.ok(error instanceof DatabaseError);
        assert.ok(error.message.endsWith(`outrider migrate up${flags}${postgres ? " --schema absent" : ""}`), error.message);
        assert.doesNotMatch(error.message, /confidential/);
        return true;
      });
    }
  });
}

function testInbox(db: Database, library: () => Library): void {
  const once = (consumer: string, id: string) => library().transaction((tx) => inbox.once(tx, consumer, id, nothing));

  test("each consumer handles an event once, until it is forgotten", async () => {
    const id = AWKWARD + newId();
    assert.deepEqual([await once("a", id), await once("a", id), await once("A", id)], [true, false, true]);
    await library().transaction((tx) => inbox.forget(tx, "a", id));
    assert.deepEqual([await once("a", id), await once("A", id)], [true, false]);
  });

  test("one of several concurrent copies is handled", async () => {
    const id = newId();
    const handled = await Promise.all([once("a", id), once("a", id), once("a", id)]);
    assert.equal(handled.filter(Boolean).length, 1);
  });

  test("an event is not handled if its work throws and the caller commits", async () => {
    const id = AWKWARD + newId();
    const failure = new Error("failed");
    await library().transaction((tx) => assert.rejects(inbox.once(tx, "a", id, () => Promise.reject(failure)), (error) => error === failure));
    assert.equal(await once("a", id), true);
  });

  test("the error of a failed statement in the work is preserved", async () => {
    const id = newId();
    const failing = library().transaction((tx) => inbox.once(tx, "a", id, () => new Outbox({ schema: "absent" }).enqueue(tx, order("x"))));
    await assert.rejects(failing, (error: Error) => error.message.includes("migrate up") && !error.message.includes("counts as handled"));
    assert.equal(await once("a", id), true);
  });

  test("work that catches a SQL error does not succeed without committing", async () => {
    const id = newId();
    const caught = library().transaction((tx) => inbox.once(tx, "a", id, () => new Outbox({ schema: "absent" }).enqueue(tx, order("x")).catch(nothing)));
    const aborts = db.server === "postgres";
    await (aborts ? assert.rejects(caught) : caught);
    assert.equal(await once("a", id), aborts);
  });
}

/** The caller rolls back while a call is running, as when a sibling in Promise.all throws. */
function testRollback(db: Database, library: () => Library): void {
  const outbox = new Outbox();
  const large = (type: string) => Array.from({ length: 9 }, () => ({ ...order(type), payload: Buffer.alloc(1 << 20) }));

  async function abandon(ticks: number, call: (tx: Transaction, type: string) => Promise<unknown>): Promise<void> {
    const type = newId();
    let running: Promise<unknown> | undefined;
    const start = async (tx: Transaction) => {
      for (let i = 0; i < ticks; i++) await Promise.resolve();
      await call(tx, type);
    };
    const rolledBack = library().transaction((tx) => {
      running = start(tx).catch(nothing);
      throw new Error("roll back");
    });
    await assert.rejects(rolledBack, /roll back/);
    await running;
    const rows = await db.query(`select 1 from outbox_events where event_type = '${type}' union select 1 from inbox_events where event_id = '${type}'
      union select 1 from outbox_tasks where task_type = '${type}'`);
    assert.deepEqual(rows, [], `committed after ${ticks} ticks`);
  }

  test("an event is not committed, whether it precedes or follows the ROLLBACK", async () => {
    for (const ticks of [0, 1, 20]) await abandon(ticks, (tx, type) => outbox.enqueue(tx, order(type)));
  });

  test("a ROLLBACK stops a unique task", async () => {
    for (const ticks of [0, 1, 20]) await abandon(ticks, (tx, type) => outbox.enqueueTask(tx, { type, uniqueKey: "k" }));
  });

  test("a ROLLBACK stops a batch of several statements", { skip: db.server === "mariadb" && "covered on MySQL" }, () =>
    abandon(0, (tx, type) => outbox.enqueue(tx, large(type))),
  );

  test("a ROLLBACK leaves neither an inbox record nor its work", async () => {
    for (const ticks of [0, 20]) {
      await abandon(ticks, (tx, type) => inbox.once(tx, "a", type, () => sessionOf(tx).select(handWritten(type), [])));
    }
  });

  test("a call commits nothing if it follows a statement that the ROLLBACK has overtaken", async () => {
    await abandon(0, async (tx, type) => {
      await sessionOf(tx).select("select 1", []);
      await outbox.enqueueTask(tx, { type });
    });
  });

  test("a transaction that is kept after its rollback commits nothing", { skip: db.server !== "postgres" && "older mysql2 reports it only afterward" }, async () => {
    const type = newId();
    let kept: Transaction | undefined;
    await assert.rejects(library().transaction((tx) => Promise.reject(new Error(typeof (kept = tx)))));
    await assert.rejects(outbox.enqueueTask(kept ?? assert.fail(), { type }));
    assert.deepEqual(await db.query(`select 1 from outbox_tasks where task_type = '${type}'`), []);
  });

  test("concurrent calls in one transaction are committed in order", async () => {
    const type = newId();
    const [first, handled, second] = await library().transaction((tx) =>
      Promise.all([outbox.enqueue(tx, { ...order(type), key: "1" }), inbox.once(tx, "a", type, nothing), outbox.enqueue(tx, { ...order(type), key: "2" })]),
    );
    assert.ok(handled && first < second);
    assert.deepEqual(await db.query(`select event_key from outbox_events where event_type = '${type}' order by id`), [{ event_key: "1" }, { event_key: "2" }]);
  });
}

/** A call waits behind a statement of the application. */
function testQueued(db: Database, connect: (url: string) => Library): void {
  const outbox = new Outbox();
  const statement = (tx: Transaction) => sessionOf(tx).select("select 1", []);

  test("a call that a ROLLBACK overtakes commits nothing, on a new or a used connection", async (t) => {
    const [type, library] = [newId(), connect(db.url)];
    t.after(() => library.close());
    for (let i = 0; i < 2; i++) {
      let calls: Promise<unknown>[] = [];
      const rolledBack = library.transaction((tx) => {
        const own = "executeQuery" in tx ? sql`select 1`.execute(tx as Kysely<object>) : statement(tx);
        return Promise.all((calls = [own, outbox.enqueue(tx, order(type)), Promise.reject(new Error("roll back"))]));
      });
      await assert.rejects(rolledBack, /roll back/);
      await Promise.allSettled(calls);
    }
    assert.deepEqual(await db.query(`select 1 from outbox_events where event_type = '${type}'`), []);
  });

  test("a transaction that waits for all branches leaves no call to the connection's next transaction", async (t) => {
    const [type, library] = [newId(), connect(db.url)];
    t.after(() => library.close());
    let late: Promise<unknown> | undefined;
    const slow = (tx: Transaction) => (late = sleep(200).then(() => outbox.enqueueTask(tx, { type })));
    const branches = [slow, () => Promise.reject(new Error("roll back"))];
    const rolledBack = library.transaction(async (tx) => {
      const results = await Promise.allSettled(branches.map(async (branch) => branch(tx)));
      for (const result of results) if (result.status === "rejected") throw result.reason;
    });
    await assert.rejects(rolledBack, /roll back/);
    await library.transaction(() => late ?? assert.fail());
    assert.deepEqual(await db.query(`select 1 from outbox_tasks where task_type = '${type}'`), []);
  });

  test("later changes to the arguments do not reach the row", async (t) => {
    const [type, library, payload, availableAt] = [newId(), connect(db.url), Buffer.from("1"), new Date(0)];
    t.after(() => library.close());
    await library.transaction((tx) => {
      const calls = [statement(tx), outbox.enqueueTask(tx, { type, uniqueKey: "k", payload, availableAt }), outbox.replaceTask(tx, { type, uniqueKey: "l", payload, availableAt })];
      payload.write("2");
      availableAt.setTime(1000);
      return Promise.all(calls);
    });
    const rows = await db.query(`select payload from outbox_tasks where task_type = '${type}' and available_at = ${db.server === "postgres" ? "'epoch'" : "0"}`);
    assert.deepEqual(rows, Array(2).fill({ payload: Buffer.from("1") }));
  });
}

function testPostgres(db: Database): void {
  const outbox = new Outbox();

  test("pg in pipeline mode reports a statement that followed the ROLLBACK", async (t) => {
    const client = new pg.Client({ connectionString: db.url, pipeline: true } as pg.ClientConfig);
    await client.connect();
    t.after(() => client.end());
    await client.query("begin");
    await Promise.all([client.query("rollback"), assert.rejects(outbox.enqueue(client, order("x")), /committed by itself/)]);
  });

  test("the inbox keeps another transaction's record when its own has ended", async (t) => {
    const client = new pg.Client(db.url);
    await client.connect();
    t.after(() => client.end());
    const id = newId();
    await client.query("begin");
    const work = async () => {
      await client.query("rollback");
      await db.query(`insert into inbox_events (consumer, event_id) values ('a', '${id}')`);
      throw new Error("failed");
    };
    await assert.rejects(inbox.once(client, "a", id, work), /failed; the transaction has ended/);
    assert.equal((await db.query(`select 1 from inbox_events where event_id = '${id}'`)).length, 1);
  });

  for (const [name, driver] of Object.entries({ pg, "older pg": olderPg })) {
    test(`${name} is refused before BEGIN and after COMMIT`, async (t) => {
      const client = new driver.Client(db.url);
      await client.connect();
      t.after(() => client.end());
      await assert.rejects(outbox.enqueue(client, order("x")), TransactionRequiredError);
      await client.query("begin");
      await outbox.enqueue(client, order("x"));
      await client.query("commit");
      await assert.rejects(outbox.enqueue(client, order("x")), TransactionRequiredError);
    });
  }

  test("a Drizzle transaction that has ended is refused", async (t) => {
    const orm = drizzle(db.url);
    t.after(() => orm.$client.end());
    const ended = await orm.transaction((tx) => Promise.resolve(tx));
    await assert.rejects(outbox.enqueue(ended, order("x")), TransactionRequiredError);
  });

  test("a json column in another schema works with every library", async (t) => {
    const other = new Database("postgres");
    t.after(() => other.drop());
    await other.create("--payload", "json");
    await other.query('alter schema public rename to "My.App"');
    const schema = "My.App";
    const json = '{"b": 1.0, "a": "\\\\ 🎉"}';
    for (const connect of Object.values(libraries.postgres)) {
      const library = connect(other.url);
      try {
        const id = await library.transaction((tx) => new Outbox({ schema, payloadColumn: "json" }).enqueue(tx, { ...order("x"), payload: json }));
        assert.deepEqual(await other.query(`select payload::text from "My.App".outbox_events where event_id = '${id}'`), [{ payload: json }]);
        assert.equal(await library.transaction((tx) => new Inbox({ schema }).once(tx, "a", id, nothing)), true);
        await assert.rejects(library.transaction((tx) => new Outbox({ schema }).enqueue(tx, order("x"))), /option payloadColumn/);
      } finally {
        await library.close();
      }
    }
  });
}

function testMysql(db: Database): void {
  const outbox = new Outbox();

  test("mysql2 is refused outside a transaction, unless autocommit is off", async (t) => {
    const connection = await mysql.createConnection(db.url);
    t.after(() => connection.end());
    const type = newId();
    await assert.rejects(outbox.enqueue(connection, order(type)), TransactionRequiredError);
    await connection.query("set autocommit = 0");
    await outbox.enqueue(connection, order(type));
    await connection.rollback();
    assert.deepEqual(await db.query(`select id from outbox_events where event_type = '${type}'`), []);
  });

  test("older mysql2 reports a missing transaction after the statement", async (t) => {
    const connection = olderMysql.createConnection(db.url).promise();
    t.after(() => connection.end());
    await connection.ping();
    await assert.rejects(outbox.enqueue(connection, order("x")), /committed by itself/);
    const id = newId();
    await assert.rejects(inbox.once(connection, "a", id, () => assert.fail()), TransactionRequiredError);
    assert.deepEqual(await db.query(`select 1 from inbox_events where event_id = '${id}'`), []);
  });

  test("the victim of a deadlock can retry", async (t) => {
    const connections = [await mysql.createConnection(db.url), await mysql.createConnection(db.url)];
    t.after(() => Promise.all(connections.map((connection) => connection.end())));
    const ids = [newId(), newId()];
    for (const [i, connection] of connections.entries()) {
      await connection.beginTransaction();
      await inbox.once(connection, "a", String(ids[i]), nothing);
    }
    const type = newId();
    const calls = connections.map((connection, i) => inbox.once(connection, "a", String(ids[1 - i]), nothing));
    const queued = Promise.allSettled(connections.map((connection) => outbox.enqueue(connection, order(type))));
    const results = await Promise.allSettled(calls);
    assert.deepEqual((await queued).map(({ status }) => status), results.map(({ status }) => status));
    assert.deepEqual(await db.query(`select id from outbox_events where event_type = '${type}'`), []);
    const errors = results.flatMap((result) => (result.status === "rejected" ? [result.reason as DatabaseError] : []));
    assert.deepEqual(errors.map((error) => [error.code, error.retryable]), [["1213", true]]);
  });
}
