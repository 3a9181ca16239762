import { once } from "node:events";
import { Outbox, start } from "@outrider-dev/client";
import express from "express";
import pg from "pg";

const database = process.env.DATABASE_URL;
const pool = new pg.Pool({ connectionString: database }).on("error", console.error);
const outbox = new Outbox();

const app = express().post("/sites/:name", async (request, response) => {
  const tx = await pool.connect();
  try {
    await tx.query("begin");
    await outbox.enqueueTask(tx, { type: "Classify", payload: { name: request.params.name } });
    await tx.query("commit");
    response.sendStatus(204);
  } finally {
    tx.release(!response.headersSent); // rolls back after an error
  }
});

/** @type {import("@outrider-dev/client").TaskHandlers<{ Classify: { name: string } }>} */
const handlers = { Classify: ({ payload }) => console.log("classified", payload.name) };
const worker = await start({ database, handlers, concurrency: 10, createTables: true });
const server = app.listen(Number(process.env.PORT ?? 8080), "127.0.0.1");

await new Promise((resolve) => process.on("SIGTERM", resolve).on("SIGINT", resolve));
await Promise.all([worker.stop(), once(server.close(), "close")]);
process.exit();
