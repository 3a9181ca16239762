// Calls the limited API at API_URL, and reports the cost of each call.
import { apiOutcome, start } from "@outrider-dev/client";
import express from "express";

const { API_URL = "", CONFIG, DATABASE_URL = "", PORT } = process.env;

/** @param {import("@outrider-dev/client").TaskAttempt<string>} task */
async function Classify(task) {
  const response = await fetch(API_URL, { method: "POST", headers: { "Idempotency-Key": task.id, Customer: task.payload } });
  const text = await response.text();
  if (!response.ok) throw apiOutcome(response.status, response.headers, text);
  task.reportCost(Number(response.headers.get("Tokens-Used")));
}

/** @type {import("@outrider-dev/client").TaskHandlers<{ Classify: string }>} */
const handlers = { Classify };
const worker = await start({ database: DATABASE_URL, handlers, createTables: true, config: CONFIG });
const server = express().listen(Number(PORT), "127.0.0.1");

process.once("SIGTERM", async () => {
  server.close();
  await worker.stop();
});
