// An application whose database is unreachable, for embedded.test.ts. It reports its child's process ID once that waits.
import type { ChildProcess } from "node:child_process";
import { subscribe } from "node:diagnostics_channel";
import { start } from "../src/index.js";

subscribe("child_process", (message) => {
  logger.warn = () => process.send?.((message as { process: ChildProcess }).process.pid ?? 0);
});
const logger = { ...console };
void start({ database: process.argv[2], handlers: { T: () => undefined }, logger });
