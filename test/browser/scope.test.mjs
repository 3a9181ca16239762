// An action covers what its page shows. admin/deployment_fixture_test.go describes the sources and workers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { follow, newPage, see, signIn, sql, until, visit, visitUntil } from "./fixture.mjs";
import { desktop, inspectPage } from "./inspect.mjs";

const page = await signIn(await newPage({ viewport: desktop }), "admin");

/** @param {string} name */
const card = (name) => page.getByRole("article", { name, exact: true });
/** @param {string} name */
const offers = (name) => page.locator("main").getByRole("link", { name, exact: true }).count();
const command = () => page.locator("[data-command]").innerText();
/** @param {"shop" | "websites"} source */
const pausedTables = async (source) => Number(await sql(source, "select count(*) from outbox_cleanup_jobs where paused_at > 0"));
/** @param {string} type */
const completed = (type) => sql("shop", `select count(*) from outbox_tasks where task_type = '${type}' and status = 'DONE'`);

test("pausing cleanup covers events and tasks, and resuming names each pause", async () => {
  await visit(page, "/retention?source=shop");
  await follow(page, "Pause this table", card("outbox_tasks"));
  await page.getByLabel("Reason").fill("Legal hold 17");
  assert.equal(await command(), "outrider cleanup pause --table=outbox_tasks --source=shop --reason='Legal hold 17'");
  await follow(page, "Pause cleanup");
  assert.equal(await pausedTables("shop"), 1);

  await follow(page, "Pause cleanup");
  await page.getByLabel("Reason").fill("Maintenance");
  await follow(page, "Pause cleanup");
  await see(page, "Cleanup is paused for outbox_events, outbox_tasks.");
  assert.deepEqual([await pausedTables("shop"), await pausedTables("websites")], [2, 0]);
  await inspectPage(page, "cleanup-paused", true);

  await follow(page, "Resume cleanup");
  await see(page, "Legal hold 17");
  await inspectPage(page, "cleanup-resume");
  await follow(page, "Resume cleanup");
  await see(page, /Lifted the pause of outbox_tasks by admin at .*: Legal hold 17/);
  assert.equal(await pausedTables("shop"), 0);
  await inspectPage(page, "cleanup-resumed");
});

test("the cleanup history has older runs", async () => {
  await visitUntil(page, "/retention?source=shop", "Older runs");
  await follow(page, "Older runs");
  await see(page, "Latest runs");
});

test("an adopted table of tasks has no Events tab, and its own cleanup", async () => {
  await visit(page, "/retention?source=websites");
  assert.equal(await page.getByRole("link", { name: "Events", exact: true }).count(), 0);
  assert.match(await command(), /--table=website_category_classification_outbox/);
  await follow(page, "Pause cleanup");
  await follow(page, "Pause cleanup");
  assert.equal(await sql("websites", "select group_concat(job) from outbox_cleanup_jobs where paused_at > 0"), "website_category_classification_outbox");
});

test("each worker has its own pause, although the queue is named after one", async () => {
  await visitUntil(page, "/destinations?source=shop&tasks=1", "Worker reports");
  await follow(page, "Pause", card("Worker mail"));
  await see(page, "It does not stop reports.");
  await follow(page, "Pause tasks");
  await card("Worker mail").getByText("Paused", { exact: true }).waitFor();
  await sql("shop", "insert into outbox_tasks (task_type) values ('SendMail'), ('BuildReport')");
  await until(async () => (await completed("BuildReport")) === "1");
  assert.equal(await completed("SendMail"), "0");
  assert.equal(await page.getByText("Paused", { exact: true }).count(), 1);
  assert.equal(await page.getByText(/not listed|cannot be listed/).count(), 0);
  await inspectPage(page, "worker-paused", true);

  await follow(page, "Pause", card("Worker reports"));
  await follow(page, "Pause tasks");
  await card("All tasks").getByText("Paused", { exact: true }).waitFor();
  for (const name of ["mail", "reports"]) {
    await follow(page, "Resume", card(`Worker ${name}`));
    await follow(page, "Resume tasks");
  }
  await until(async () => (await completed("SendMail")) === "1");
});

test("a running task of an adopted table cannot be canceled, but a queued one can", async () => {
  const table = "website_category_classification_outbox";
  const row = "(uuid_to_bin(uuid()), uuid_to_bin(uuid()), 'PENDING', 0, null, null, now(6), 0)";
  await sql("websites", `insert into ${table} values ${row}, ${row}`);
  /** @param {string} status */
  const idOf = (status) => sql("websites", `select bin_to_uuid(id) from ${table} where status = '${status}'`);
  await until(async () => (await idOf("PROCESSING")) !== "");
  await visit(page, `/event?source=websites&id=${await idOf("PROCESSING")}`);
  assert.equal(await offers("Cancel"), 0);
  await visit(page, `/event?source=websites&id=${await idOf("PENDING")}`);
  await follow(page, "Cancel");
  await follow(page, "Cancel task");
  assert.equal(await idOf("PENDING"), "");
});

test("Blocked keys offers to request a retry that needs approval", async () => {
  await sql("shop", `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values
    ('order', '42', 'OrderPlaced', '"reject"'), ('order', '42', 'OrderPaid', '{}')`);
  await visitUntil(page, "/keys?source=shop", "Retry with approval");
  assert.deepEqual([await offers("Retry"), await offers("Skip")], [0, 1]);
  await inspectPage(page, "keys-approval");
  await follow(page, "Retry with approval");
  await page.getByLabel("Reason").fill("The order is corrected");
  await follow(page, "Request approval");
  await see(page, "Awaiting approval");
});
