// Classifies websites with the slow API at API_URL.
import { apiOutcome, Fail, Outbox, Snooze, start } from "@outrider-dev/client";
import express from "express";
import pg from "pg";

const { API_URL = "", CONFIG, DATABASE_URL = "", PORT } = process.env;
const pool = new pg.Pool({ connectionString: DATABASE_URL });
const outbox = new Outbox();

/** @param {import("@outrider-dev/client").Task<{ site: string }>} task */
async function Classify({ id, payload: { site }, signal }) {
  const response = await fetch(API_URL, { method: "POST", headers: { "Idempotency-Key": id }, body: site, signal }).catch((error) => {
    throw apiOutcome(error);
  });
  const text = await response.text();
  if (response.status === 202 && Number(response.headers.get("Job-Age")) > 3600) throw new Fail("the remote job is too old");
  if (response.status === 202) throw new Snooze("the job is not ready", { afterMs: 3000 });
  if (!response.ok) throw apiOutcome(response.status, response.headers, text);
  await pool.query("update websites set category = $1 where url = $2", [text, site]);
}

/** @type {import("@outrider-dev/client").TaskHandlers<{ Classify: { site: string } }>} */
const handlers = { Classify };
const worker = await start({ database: DATABASE_URL, handlers, concurrency: 4, createTables: true, config: CONFIG });

const app = express().post("/sites/:site/:customer", async ({ params: { site, customer } }, response) => {
  const client = await pool.connect();
  try {
    await client.query("begin");
    await client.query("insert into websites (url) values ($1)", [site]);
    await outbox.enqueueTask(client, { type: "Classify", payload: { site }, group: customer });
    await client.query("commit");
  } finally {
    client.release(true); // closing the connection rolls back after an error
  }
  response.end();
});
const server = app.listen(Number(PORT), "127.0.0.1");

process.once("SIGTERM", async () => {
  server.close();
  await worker.stop();
  await pool.end();
});
