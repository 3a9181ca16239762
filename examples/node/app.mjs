// A shop that enqueues an event and a task with each order, and handles both exactly once.
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import pg from "pg";
import { Webhook, WebhookVerificationError } from "standardwebhooks";

const MAX_BODY = 1 << 20;
const webhook = new Webhook(process.env.WEBHOOK_SECRET ?? "");
const pool = new pg.Pool({ connectionString: process.env.OUTRIDER_DB });
pool.on("error", console.error);
pool.on("connect", (db) => db.on("error", console.error)); // a connection that is lost while in use

/** @param {(db: pg.PoolClient) => Promise<void>} work */
async function transaction(work) {
  const db = await pool.connect();
  try {
    await db.query("begin");
    await work(db);
    await db.query("commit");
    db.release();
  } catch (error) {
    db.release(true); // closing the connection rolls back
    throw error;
  }
}

/** @param {string} customer */
function placeOrder(customer) {
  return transaction(async (db) => {
    const { rows: [order] } = await db.query("insert into orders (customer) values ($1) returning *", [customer]);
    const payload = JSON.stringify(order);
    await db.query(
      `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
       values ('order', $1, 'OrderPlaced', convert_to($2, 'UTF8'))`, [order.id, payload]);
    await db.query("insert into outbox_tasks (task_type, payload) values ('WriteReceipt', convert_to($1, 'UTF8'))", [payload]);
  });
}

/**
 * Verifies a request from Outrider and writes a document, unless the request is a duplicate.
 * @param {string} kind
 * @param {Record<string, string>} headers
 * @param {string} body the raw body, because the signature covers its exact bytes
 */
function writeOnce(kind, headers, body) {
  const order = /** @type {{id: string, customer: string}} */ (webhook.verify(body, headers));
  return transaction(async (db) => {
    const inbox = await db.query(
      "insert into inbox_events (consumer, event_id) values ($1, $2) on conflict do nothing", [kind, headers["webhook-id"]]);
    if (inbox.rowCount === 1) {
      await db.query("insert into documents (kind, order_id, customer) values ($1, $2, $3)", [kind, order.id, order.customer]);
    }
  });
}

/**
 * @param {import("node:http").IncomingMessage} request
 * @returns {Promise<number>} the status, after the transaction has committed
 */
async function handle(request) {
  const headers = /** @type {Record<string, string>} */ (request.headers);
  if (request.method !== "POST") return 405;
  if (!(Number(headers["content-length"]) <= MAX_BODY)) return 413;
  const body = await text(request);
  switch (request.url) {
    case "/orders": await placeOrder(body); return 204;
    case "/tasks/receipt": await writeOnce("receipt", headers, body); return 204;
    case "/events": await writeOnce("invoice", headers, body); return 204;
    default: return 404;
  }
}

await pool.query(await readFile(new URL("schema.sql", import.meta.url), "utf8"));
createServer(async (request, response) => {
  response.statusCode = await handle(request).catch((error) => {
    console.error(error);
    return error instanceof WebhookVerificationError ? 401 : 500;
  });
  response.end();
}).listen(Number(process.env.PORT ?? 8080), "127.0.0.1");
