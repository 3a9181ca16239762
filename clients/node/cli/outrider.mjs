#!/usr/bin/env node
// Runs the binary from this platform's package, and ends as it does.
import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { constants } from "node:os";
import process from "node:process";

const name = `@outrider-dev/cli-${process.platform}-${process.arch}`;

/**
 * @param {string} message
 * @returns {never}
 */
function fail(message) {
  process.stderr.write(`outrider: ${message}\n`);
  process.exit(1);
}

function binary() {
  try {
    return createRequire(import.meta.url).resolve(name);
  } catch {
    fail(`there is no binary for this platform; install the package ${name}`);
  }
}

for (const signal of /** @type {const} */ (["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"])) {
  // On Windows, the console signals both processes, and kill would prevent a graceful stop.
  process.on(signal, () => process.platform === "win32" || child.kill(signal));
}
const child = spawn(binary(), process.argv.slice(2), { stdio: "inherit" });
child.on("error", (error) => fail(error.message));
child.on("exit", (code, signal) => {
  if (!signal) process.exit(code);
  process.removeAllListeners(signal);
  process.exitCode = 128 + constants.signals[signal]; // for a signal that Node.js ignores, such as SIGPIPE
  process.kill(process.pid, signal);
});
