// Usage: node screenshot.mjs OUTRIDER_BINARY DIRECTORY
// Runs the demo until its charts are full, and saves pictures of the overview, the failures and one event.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { launch } from "./chromium.mjs";

const CHART_WINDOW_MS = 60_000;

const [binary, directory] = process.argv.slice(2);
const demo = spawn(binary, ["demo", "--script", "22s stop-broker, 26s start-broker, 42s poison"], { stdio: ["ignore", "pipe", "inherit"] });
const exited = once(demo, "exit");

/** @type {string} */
const url = await new Promise((resolve, reject) => {
  demo.on("exit", () => reject(new Error("the demo ended without a console")));
  createInterface(demo.stdout).on("line", (line) => {
    const match = /console: (http\S+)/.exec(line);
    if (match) resolve(match[1]);
  });
});

try {
  await setTimeout(CHART_WINDOW_MS);
  const browser = await launch();
  const page = await browser.newPage({ viewport: { width: 1440, height: 830 }, deviceScaleFactor: 1.5 });
  await page.goto(url);
  await page.getByRole("img", { name: "Throughput over time" }).waitFor();
  await page.screenshot({ path: `${directory}/console.png` });
  await page.goto(new URL("failures", url).href);
  await page.screenshot({ path: `${directory}/console-failures.png` });
  await page.goto(new URL("events?where=state:failed", url).href);
  await page.locator('main a[href*="event?"]').first().click();
  await page.waitForURL(/event\?/);
  await page.screenshot({ path: `${directory}/console-event.png` });
  await browser.close();
} finally {
  demo.kill();
  await exited;
}
