import { writeFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { Logger, run } from "graphile-worker";

const slots = Number(process.env.SLOTS);
const handlerMillis = Number(process.env.HANDLER_MILLIS);
await run({
  connectionString: process.env.DATABASE_URL,
  taskList: { Job: () => (handlerMillis ? setTimeout(handlerMillis) : undefined) },
  logger: new Logger(() => () => undefined), // the default logs every job
  // It claims 500 jobs at once, and completes jobs in batches.
  preset: { worker: { concurrentJobs: slots, maxPoolSize: slots + 2, pollInterval: 500, localQueue: { size: 500 }, completeJobBatchDelay: 0 } },
});
writeFileSync(process.argv[2], "");
