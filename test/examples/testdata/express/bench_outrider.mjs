import { writeFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { start } from "@outrider-dev/client";

const handlerMillis = Number(process.env.HANDLER_MILLIS);
const handle = () => (handlerMillis ? setTimeout(handlerMillis) : undefined);
const types = Array.from({ length: Number(process.env.TYPES ?? 1) }, (_, i) => `Job${i || ""}`);
await start({
  database: process.env.DATABASE_URL ?? "",
  handlers: Object.fromEntries(types.map((type) => [type, handle])),
  concurrency: Number(process.env.SLOTS),
  prefetch: Number(process.env.PREFETCH),
  createTables: true,
});
writeFileSync(process.argv[2], "");
