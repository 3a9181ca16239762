// Whose work is waiting, and what happened to an order. admin/deployment_fixture_test.go describes the sources and workers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { follow, newPage, see, signIn, sql, until, visit, visitUntil } from "./fixture.mjs";
import { desktop, inspectPage } from "./inspect.mjs";

const page = await signIn(await newPage({ viewport: desktop }), "admin");

/** @param {string} name */
const queue = (name) => page.getByRole("region", { name: "Queued tasks" }).getByRole("row", { name }).innerText();
/** @param {string} text */
async function search(text) {
  await page.getByRole("searchbox").fill(text);
  await follow(page, "Search");
}

test("the overview names the groups that wait, their limit and their end, before any task is late", async () => {
  await sql("shop", `insert into outbox_tasks (task_type, group_key)
    select 'SendCampaign', case when n <= 11 then 'acme' else 'globex' end from generate_series(1, 14) n`);
  await until(async () => (await sql("shop", "select count(*) from outbox_tasks where status = 'DONE'")) === "2");
  await visitUntil(page, "/?source=shop&tasks=1", "In about 10h");
  assert.match(await queue("acme"), /\b10\s+In about 10h.*Waits for group_rate: 1\/h/s);
  assert.match(await queue("globex"), /\b2\s+In about 2h/);
  await see(page, "Nothing is late yet, but the last SendCampaign task starts in about 10h");
  await inspectPage(page, "queued", true);
  await follow(page, "globex");
  assert.equal(await page.locator("tbody tr").count(), 2);
});

test("a search for an order offers its key, and its page says whether it is safe to send again", async () => {
  await sql("shop", String.raw`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values
    ('order', '7', 'OrderPlaced', '{}'), ('order', '1', 'OrderPlaced', convert_to('{"reject": "\uae40\ucca0\uc218"}', 'UTF8'))`);
  await visitUntil(page, "/events?source=shop&state=failed", "OrderPlaced");
  await visit(page, "/events?source=shop");
  await search("1");
  await inspectPage(page, "search-offer", true);
  await follow(page, "Search by key");
  assert.equal(await page.locator('td[data-label="Failed attempts"]').innerText(), "1");
  await follow(page, "#2");
  await see(page, "Safe to send again? Yes.");
  await see(page, "김철수");
  await visit(page, "/event?source=shop&id=1");
  await see(page, "Safe to send again? No.");
});

test("an adopted table shows what its tasks wait for, and finds a task by its aggregate ID", async () => {
  const table = "website_category_classification_outbox";
  const row = "(uuid_to_bin(uuid()), uuid_to_bin(uuid()), 'PENDING', 0, null, null, now(6), 0)";
  await sql("websites", `insert into ${table} values ${row}, ${row}, ${row}`);
  const running = () => sql("websites", `select bin_to_uuid(website_id) from ${table} where status = 'PROCESSING'`);
  await until(async () => (await running()) !== "");
  await visitUntil(page, "/?source=websites", "concurrency: 1");
  assert.match(await queue("Any type"), /\b2\s+No estimate: .*Waits for concurrency: 1/s);
  await inspectPage(page, "queued-adopted");
  await follow(page, "Tasks");
  await search(await running());
  await follow(page, "Search by key");
  assert.match(await page.locator("tbody").innerText(), /Running/);
  await Promise.all([page.waitForEvent("load"), page.locator("tbody a").first().click()]);
  await see(page, "Safe to run again? Not needed.");
});
