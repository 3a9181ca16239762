// Checks every page at desktop and phone width, and in the full form in both themes. SCREENSHOTS names a directory for pictures.
import assert from "node:assert/strict";
import { test } from "node:test";
import { enqueue, follow, newPage, see, signIn, visit } from "./fixture.mjs";
import { capture, desktop, inspectPage, phone } from "./inspect.mjs";

const darkInShortForm = ["overview", "failures", "event", "operation"];

const error = "the schema registry returned 409";
await enqueue({ key: "order-1", error }, { key: "order-2", error }, { key: "order-3", error }, { key: "order-1" }, { key: "order-4" });
const page = await newPage({ viewport: desktop });

/** @param {string} name */
function inspect(name) {
  return inspectPage(page, name, darkInShortForm.includes(name));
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
  ["event", "/event?id=1", "Before and after on this key"],
  ["tasks", "/tasks", "SendReceipt"],
  ["task", "/event?tasks=1&id=2", "at Import.run"],
  ["member", "/event?tasks=1&id=4", "1 of 2 completed, 1 failed"],
  ["batches", "/?tasks=1", "Open batches"],
  ["batch", "/batch?name=upload+%3C42%3E", "Continue without them"],
  ["workers", "/relays?tasks=1", "2 at once per worker"],
  ["keys", "/keys", "order-1"],
  ["operations", "/operations", "Redrive of 3 events"],
  ["compose", "/operations/new?verb=edit&id=1", "New payload"],
  ["confirm", "/confirm/pause?subject=orders", "outrider pause orders"],
  ["destinations", "/destinations", "Breaker"],
  ["relays", "/relays", "Lanes of orders"],
  ["retention", "/retention", "This console cannot see the policy"],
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
  await capture(page, "phone-schedules");
  await follow(page, "Pause");
  await see(page, "Its occurrences are dropped");
});

test("a stuck batch continues without its failed member", async () => {
  await visit(page, "/?tasks=1");
  await follow(page, "upload <42>");
  await follow(page, "Continue without them");
  await see(page, "Members: 1 of 2 completed, 1 failed.");
  await follow(page, "Continue without them");
  await see(page, "The batch has completed.");
});

test("error", async () => {
  await visit(page, "/missing", 404);
  await inspect("error");
});
