import { readFile } from "node:fs/promises";
import { drizzle } from "drizzle-orm/node-postgres";
import { bigint, pgTable, text } from "drizzle-orm/pg-core";
import pg from "pg";

export const orders = pgTable("orders", {
  id: bigint({ mode: "number" }).primaryKey().generatedAlwaysAsIdentity(),
  customer: text().notNull(),
});

export const documents = pgTable("documents", {
  kind: text().notNull(),
  orderId: bigint("order_id", { mode: "number" }).notNull(),
  customer: text().notNull(),
});

const pool = new pg.Pool({ connectionString: process.env.OUTRIDER_DB, allowExitOnIdle: true });
pool.on("error", console.error);
pool.on("connect", (client) => client.on("error", console.error)); // a connection that is lost while in use
await pool.query(await readFile(new URL("schema.sql", import.meta.url), "utf8"));

export const db = drizzle(pool);
