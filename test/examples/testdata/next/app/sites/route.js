import { Outbox } from "@outrider-dev/client";
import pg from "pg";

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
const outbox = new Outbox();

export async function POST(request) {
  const tx = await pool.connect();
  try {
    await tx.query("begin");
    await outbox.enqueueTask(tx, { type: "Classify", payload: { site: await request.text() } });
    await tx.query("commit");
  } finally {
    tx.release(true); // closing the connection rolls back after an error
  }
  return new Response(null, { status: 204 });
}
