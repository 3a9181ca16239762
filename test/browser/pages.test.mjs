// Checks every page at desktop and phone width, and in the full form in both themes. SCREENSHOTS names a directory for pictures.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { enqueue, follow, newPage, see, signIn, visit } from "./fixture.mjs";

const axeSource = readFileSync(new URL(import.meta.resolve("axe-core/axe.min.js")), "utf8");
const desktop = { width: 1280, height: 860 };
const phone = { width: 375, height: 860 };

const full = Boolean(process.env.OUTRIDER_TEST_FULL || process.env.SCREENSHOTS);
const darkInShortForm = ["overview", "failures", "event", "operation"];

const error = "the schema registry returned 409";
await enqueue({ key: "order-1", error }, { key: "order-2", error }, { key: "order-3", error }, { key: "order-1" }, { key: "order-4" });
const page = await newPage({ viewport: desktop });

/** @param {import("axe-core").RunOptions} options */
function seriousFindings(options) {
  return page.evaluate(async (options) => {
    /** @type {typeof import("axe-core")} */
    const axe = Reflect.get(window, "axe");
    const { violations } = await axe.run({ ...options, preload: false, resultTypes: ["violations"] });
    return violations
      .filter(({ impact }) => impact === "serious" || impact === "critical")
      .flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}: ${node.failureSummary}`));
  }, options);
}

/** @param {string} name */
async function capture(name) {
  if (process.env.SCREENSHOTS) await page.screenshot({ path: `${process.env.SCREENSHOTS}/${name}.png` });
}

/** @param {string} name */
async function inspect(name) {
  await page.evaluate(axeSource);
  const findings = await seriousFindings({});
  await capture(`light-${name}`);
  if (full || darkInShortForm.includes(name)) {
    await page.emulateMedia({ colorScheme: "dark" });
    findings.push(...(await seriousFindings({ runOnly: ["color-contrast", "link-in-text-block"] })));
    await capture(`dark-${name}`);
    await page.emulateMedia({ colorScheme: "light" });
  }
  await page.setViewportSize(phone);
  if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth)) findings.push("wider than a phone");
  await capture(`phone-${name}`);
  await page.setViewportSize(desktop);
  assert.deepEqual(findings, []);
}

test("login", async (t) => {
  t.after(() => signIn(page, "admin"));
  await inspect("login");
});

test("preview", async () => {
  await visit(page, "/failures");
  await follow(page, "Redrive");
  await inspect("preview");
});

test("operation", async () => {
  await page.getByLabel("Reason").fill("The schema is registered");
  await follow(page, "Request approval");
  await inspect("operation");
});

test("failures", async () => {
  await visit(page, "/failures");
  await follow(page, "Add a note");
  await page.getByLabel("Note").fill("Waiting for the schema change");
  await follow(page, "Save note");
  await see(page, "Waiting for the schema change");
  await inspect("failures");
});

for (const [name, path, text] of [
  ["overview", "/", "Throughput"],
  ["events", "/events", "order-4"],
  ["search", "/events?where=2", "Did you mean the key"],
  ["event", "/event?id=1", "Before and after on this key"],
  ["tasks", "/tasks", "SendReceipt"],
  ["task", "/event?tasks=1&id=2", "at Import.run"],
  ["workers", "/relays?tasks=1", "2 at once per worker"],
  ["keys", "/keys", "order-1"],
  ["operations", "/operations", "Redrive of 3 events"],
  ["compose", "/operations/new?verb=edit&id=1", "New payload"],
  ["confirm", "/confirm/pause?subject=orders", "outrider pause orders"],
  ["destinations", "/destinations", "Breaker"],
  ["relays", "/relays", "Lanes of orders"],
  ["retention", "/retention", "No archive is configured"],
  ["doctor", "/doctor", "failed-events"],
  ["audit", "/audit?verify=1", "The hash chain is intact"],
  ["permissions", "/permissions", "Approve operation"],
]) {
  test(name, async () => {
    await visit(page, path);
    await see(page, text);
    await inspect(name);
  });
}

test("the buttons of a schedule are within the width of a phone", async (t) => {
  await page.setViewportSize(phone);
  t.after(() => page.setViewportSize(desktop));
  for (const path of ["/tasks", "/?tasks=1"]) {
    await visit(page, path);
    const buttons = page.getByRole("row", { name: /NightlyDigest/ }).locator(".button");
    const edges = await buttons.evaluateAll((all) => all.map((button) => button.getBoundingClientRect().right));
    assert.equal(edges.length, 2);
    assert.ok(Math.max(...edges) <= phone.width, `${path}: they end at ${edges}`);
  }
  await page.getByRole("heading", { name: "Recurring tasks" }).scrollIntoViewIfNeeded();
  await capture("phone-schedules");
  await follow(page, "Pause");
  await see(page, "Its occurrences are dropped");
});

test("error", async () => {
  await visit(page, "/missing", 404);
  await inspect("error");
});
