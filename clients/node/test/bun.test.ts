import assert from "node:assert/strict";
import { test } from "node:test";
import { Outbox, type Transaction } from "../src/index.js";

const ENTITY_KIND = Symbol.for("drizzle:entityKind");

/** Returns an instance of a class of Drizzle, with only the given properties. */
function entity(kind: string, properties: object = {}): object {
  return { constructor: { [ENTITY_KIND]: kind }, ...properties };
}

test("Bun's drivers are refused if they commit after a rollback", async (t) => {
  t.after(() => delete process.versions.bun);
  const enqueue = (bun: string, database: string, session: string): Promise<boolean> => {
    process.versions.bun = bun;
    const tx = entity(database, { session: entity(session), rollback: true, execute: () => Promise.resolve({ count: 1 }) });
    return new Outbox().enqueueTask(tx as Transaction, { type: "T" });
  };
  await assert.rejects(enqueue("1.4.3", "PgDatabase", "BunSQLSession"), /before Bun 1\.4\.4/);
  await assert.rejects(enqueue("1.5.0", "MySqlDatabase", "BunMySqlSession"), /bun-sql driver for MySQL/);
  for (const bun of ["1.4.4", "1.4.10", "1.10.0"]) assert.equal(await enqueue(bun, "PgDatabase", "BunSQLSession"), true);
});
