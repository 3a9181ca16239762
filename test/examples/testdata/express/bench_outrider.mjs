import { writeFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { start } from "@outrider-dev/client";

await start({ database: process.env.DATABASE_URL ?? "", handlers: { Job: () => setTimeout(20) }, concurrency: 10, createTables: true });
writeFileSync(process.argv[2], "");
