import { writeFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { PgBoss } from "pg-boss";

const boss = await new PgBoss({ connectionString: process.env.DATABASE_URL, max: 12 }).start();
await boss.createQueue("Job");
// Each slot claims and completes ten jobs at once, and does not pause while there is a backlog.
await boss.work("Job", { localConcurrency: 10, batchSize: 10, burstWhenBatchFull: true, pollingIntervalSeconds: 0.5 }, async (jobs) => {
  for (let i = 0; i < jobs.length; i++) await setTimeout(20);
});
writeFileSync(process.argv[2], "");
