// Compares Outbox.enqueue with a hand-written INSERT on the same connection. The two alternate, and the median ratio of the pairs is reported.
import { randomUUID } from "node:crypto";
import mysql from "mysql2/promise";
import pg from "pg";
import { Outbox, type Transaction } from "../src/index.js";
import { Database } from "./database.js";

const PAIRS = 20;
const seconds = Number(process.argv[2] ?? 10);
const outbox = new Outbox();
const payload = { id: 42, customer: "acme", note: "x".repeat(200) };

type Query = (sql: string, values?: unknown[]) => Promise<unknown>;
type Operation = () => Promise<unknown>;

async function rate(operation: Operation): Promise<number> {
  const start = performance.now();
  let count = 0;
  do {
    await operation();
    count++;
  } while (performance.now() - start < (seconds * 1000) / PAIRS / 2);
  return (count * 1000) / (performance.now() - start);
}

function median(values: number[]): number {
  return values.sort((a, b) => a - b)[values.length >> 1] ?? NaN;
}

async function compare(name: string, plain: Operation, client: Operation): Promise<void> {
  await rate(plain);
  await rate(client);
  const pairs: { plain: number; client: number }[] = [];
  for (let i = 0; i < PAIRS; i++) {
    pairs.push(i % 2 ? { plain: await rate(plain), client: await rate(client) } : { client: await rate(client), plain: await rate(plain) });
  }
  const perSecond = (side: "plain" | "client") => `${side} ${median(pairs.map((pair) => pair[side])).toFixed(0).padStart(6)}/s`;
  console.log(`${name.padEnd(40)} ${perSecond("plain")}  ${perSecond("client")}  ratio ${median(pairs.map((pair) => pair.client / pair.plain)).toFixed(2)}`);
}

async function measure(server: string, tx: Transaction, query: Query): Promise<void> {
  const postgres = server === "postgres";
  const plain = (size: number): Operation => {
    const rows = Array.from({ length: size }, (_, row) => `(${[1, 2, 3, 4, 5].map((i) => (postgres ? `$${row * 5 + i}` : "?")).join(", ")})`);
    const sql = `insert into outbox_events (event_id, aggregate_type, aggregate_id, event_type, payload) values ${rows.join(", ")}`;
    const id = () => (postgres ? randomUUID() : Buffer.from(randomUUID().replaceAll("-", ""), "hex"));
    const body = () => (postgres ? Buffer.from(JSON.stringify(payload)) : JSON.stringify(payload));
    return () => query(sql, rows.flatMap(() => [id(), "order", "42", "OrderPlaced", body()]));
  };
  const event = { aggregateType: "order", aggregateId: "42", type: "OrderPlaced", payload };
  const batch = Array.from({ length: 100 }, () => event);
  const committed = (operation: Operation) => async () => {
    await query("begin");
    await operation();
    await query("commit");
  };
  await compare(`${server}: transaction with 1 event`, committed(plain(1)), committed(() => outbox.enqueue(tx, event)));
  await compare(`${server}: transaction with 100 events`, committed(plain(100)), committed(() => outbox.enqueue(tx, batch)));
  await committed(() => compare(`${server}: 1 event, without the commit`, plain(1), () => outbox.enqueue(tx, event)))();
}

async function main(): Promise<void> {
  for (const server of ["postgres", "mysql"] as const) {
    const db = new Database(server);
    try {
      await db.create();
      if (server === "postgres") {
        const client = new pg.Client(db.url);
        await client.connect();
        await measure(server, client, (sql, values) => client.query(sql, values)).finally(() => client.end());
      } else {
        const connection = await mysql.createConnection(db.url);
        await measure(server, connection, (sql, values) => connection.query(sql, values as string[])).finally(() => connection.end());
      }
    } finally {
      await db.drop();
    }
  }
}

void main();
