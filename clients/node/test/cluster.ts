// An application with two processes, for embedded.test.ts. It reports when both are ready, and kills them on any message.
import cluster from "node:cluster";
import { once } from "node:events";
import { start } from "../src/index.js";

async function main(): Promise<void> {
  if (cluster.worker) {
    await start({ database: process.argv[2], createTables: true, handlers: { [`Cluster${cluster.worker.id}`]: () => undefined } });
  } else {
    const workers = [cluster.fork(), cluster.fork()];
    process.on("message", () => workers.map((worker) => worker.process.kill("SIGKILL")));
    await Promise.all(workers.map((worker) => once(worker, "message")));
  }
  process.send?.("ready");
}

void main();
