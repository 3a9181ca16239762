import { apiOutcome, Outbox, type TaskHandlers, withMaxAttempts } from "@outrider-dev/client";
import pg from "pg";

type Tasks = { Classify: { site: string } };

const apiUrl = process.env.API_URL ?? "http://127.0.0.1:9000/classify";
const outbox = new Outbox<Tasks>();

// A pool connects on first use, so next build needs no database.
export const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL }).on("error", console.error);

/** Stores a website and its task in one transaction. */
export async function addWebsite(site: string): Promise<void> {
  const tx = await pool.connect();
  try {
    await tx.query("begin");
    await tx.query("insert into websites (url) values ($1)", [site]);
    await outbox.enqueueTask(tx, { type: "Classify", payload: { site } });
    await tx.query("commit");
    tx.release();
  } catch (error) {
    tx.release(true); // closing the connection rolls back
    throw error;
  }
}

export const handlers: TaskHandlers<Tasks> = {
  Classify: withMaxAttempts(3, async ({ id, payload: { site }, signal }) => {
    const response = await fetch(apiUrl, { method: "POST", headers: { "Idempotency-Key": id }, body: site, signal }).catch((error) => {
      throw apiOutcome(error);
    });
    const text = await response.text();
    if (!response.ok) throw apiOutcome(response.status, response.headers, text);
    await pool.query("update websites set category = $1 where url = $2", [text, site]);
  }),
};
