// Runs the handlers in each server process. Only instrumentation.ts may import this file.
import { subscribe } from "node:diagnostics_channel";
import type { Server } from "node:http";
import { start } from "@outrider-dev/client";
import { handlers } from "./websites";

// With NEXT_MANUAL_SIG_HANDLE, Next.js neither closes its server nor exposes it.
const servers = new Set<Server>();
subscribe("http.server.request.start", (message) => servers.add((message as { server: Server }).server));

const worker = await start({
  database: process.env.DATABASE_URL,
  handlers,
  concurrency: 4,
  retryDelayMs: process.env.RETRY_DELAY_MS ? Number(process.env.RETRY_DELAY_MS) : undefined,
  createTables: true,
  backgroundStart: true,
}).catch((error: unknown) => {
  console.error(error);
  process.exit(1); // Next.js would keep running, and answer every request with 500
});

async function stop(): Promise<void> {
  await worker.stop();
  await Promise.all([...servers].map((server) => new Promise((closed) => server.close(closed))));
  process.exit();
}
process.on("SIGTERM", stop).on("SIGINT", stop);
