import { writeFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { start } from "@outrider-dev/client";

const handlerMillis = Number(process.env.HANDLER_MILLIS);
await start({
  database: process.env.DATABASE_URL ?? "",
  handlers: { Job: () => (handlerMillis ? setTimeout(handlerMillis) : undefined) },
  concurrency: Number(process.env.SLOTS),
  prefetch: Number(process.env.PREFETCH),
  createTables: true,
});
writeFileSync(process.argv[2], "");
