// Operators' tasks, in a console that is mounted under a prefix.
import assert from "node:assert/strict";
import { test } from "node:test";
import { base, button, control, enqueue, follow, list, newPage, see, signIn, visit } from "./fixture.mjs";

const error = "the endpoint returned 507 Insufficient Storage"; // visible without the payload permission
await enqueue({ key: "a", error }, { key: "b", error }, { key: "c", error }, { key: "other", error: "access denied" });
const page = await signIn(await newPage(), "approver");

test("a link signs in, and leaves no token in the address", async () => {
  const visitor = await newPage();
  for (const step of ["signed out", "signed in"]) {
    await visitor.goto(`${base}/#token=viewer`, { waitUntil: "commit" });
    await visitor.getByRole("link", { name: "Failures 4" }).waitFor();
    await visitor.waitForURL((url) => url.hash === "");
    assert.equal(visitor.url(), `${base}/`, step);
  }
});

test("a redrive takes three clicks and a second user, and changes only the previewed rows", async () => {
  await follow(page, "Failures 4");
  await follow(page, "Redrive", page.getByRole("article").filter({ hasText: error }));
  await page.locator("[name=reason]:focus").fill("it's fixed");
  assert.match(await page.locator("[data-command]").innerText(), /outrider redrive --token=op-\w+ --reason='it'\\''s fixed'/);
  await enqueue({ key: "late", error });
  await button(page, "Request approval").dblclick();
  await see(page, "Awaiting approval");
  assert.equal((await list("operations")).length, 1, "a double click starts one operation");
  assert.equal(await button(page, "Approve").count(), 0, "the requester cannot approve");

  await control("/destination/repaired");
  const second = await signIn(await newPage(), "admin");
  await second.goto(page.url());
  assert.equal(await control("/delivered"), "");
  await follow(second, "Approve");
  await second.close();

  await see(page, "Succeeded 3"); // without a reload
  assert.deepEqual((await control("/delivered")).trim().split("\n").sort(), ["a", "b", "c"]);
  await visit(page, "/events?where=key:a");
  await see(page, "Needed a retry");
});

test("the keyboard searches, moves and selects", async () => {
  await visit(page, "/relays");
  await page.keyboard.press("?");
  await page.getByText("Next or previous row").waitFor();
  await page.keyboard.press("Escape");
  await page.keyboard.press("/");
  await page.locator("[type=search]:focus").waitFor();
  await page.keyboard.type("state:failed\n");
  await page.waitForURL(/\/events\?where=state%3Afailed/);
  await page.keyboard.type("jjkx");
  assert.match(await page.locator("tr:has(:checked)").innerText(), /late/);
  await follow(page, "Discard");
  await see(page, "Discard 1 event");
});

test("live updates can be paused", async () => {
  await visit(page, "/events");
  await enqueue({ key: "first-update" });
  await see(page, "first-update");
  await page.keyboard.press("p");
  await enqueue({ key: "second-update" });
  await button(page, "Paused").click();
  await see(page, "second-update");
});

test("a lost connection is reported", async () => {
  await page.route(`${base}/keys`, (route) => (route.request().isNavigationRequest() ? route.continue() : route.abort()));
  await visit(page, "/keys");
  await see(page, "this page is out of date");
  await page.unrouteAll();
  await button(page, "Live").waitFor();
});

test("Back returns to a preview, and its form keeps an edited payload", async (t) => {
  const admin = await signIn(await newPage(), "admin");
  t.after(() => admin.close());
  await control("/destination/broken");
  await enqueue({ key: "edited", error });
  const [{ row }] = await list("events", { where: "key:edited" });
  await visit(admin, `/event?id=${row}`);
  await follow(admin, "Edit");
  await admin.getByLabel("New payload").fill('{"corrected": true}');
  await follow(admin, "Preview");
  await follow(admin, "Change selection");
  assert.equal(await admin.getByLabel("New payload").inputValue(), '{"corrected": true}');
  await follow(admin, "Preview");
  await control("/destination/repaired");
  await admin.getByLabel("Reason").fill("typo");
  await follow(admin, "Start edit");
  await see(admin, "Succeeded 1");
  await admin.goBack();
  await see(admin, "This operation has already been submitted");
  await visit(admin, `/event?id=${row}`);
  await see(admin, "An edit has replaced this payload for orders.");
});

test("signing out ends a live page, and a refused form returns after the next sign-in", async (t) => {
  const form = await signIn(await newPage(), "operator");
  t.after(() => form.close());
  await visit(form, "/events?where=key:other");
  await follow(form, "Redrive");
  await form.getByLabel("Reason").fill("access is granted");
  const [live] = await Promise.all([form.waitForEvent("popup"), form.evaluate((url) => void open(url), `${base}/events`)]);
  await button(live, "Live").waitFor();
  await form.request.post(`${base}/logout`);
  await live.getByLabel("Access token").waitFor();

  const operations = await list("operations");
  await follow(form, "Start redrive");
  await see(form, "The action did not start");
  await signIn(form, "operator");
  await see(form, "The action did not start");
  assert.equal(await form.getByLabel("Reason").inputValue(), "access is granted");
  assert.equal((await list("operations")).length, operations.length);
  await follow(form, "Start redrive");
  await see(form, "Succeeded 1");
});

test("a refused filter does not reload its page", async () => {
  await visit(page, "/events?where=header.tenant:a*", 403);
  await page.getByRole("searchbox").fill("key:");
  for (let i = 0; i < 2; i++) await page.waitForResponse((response) => response.request().resourceType() === "fetch");
  assert.equal(await page.getByRole("searchbox").inputValue(), "key:");
});

test("the theme is remembered", async () => {
  await button(page, "Switch theme").click();
  await page.reload();
  assert.equal(await page.evaluate(() => getComputedStyle(document.body).colorScheme), "dark");
});

test("a viewer without JavaScript can page through events, but sees no payloads or actions", async () => {
  await enqueue(...Array.from({ length: 50 }, (_, i) => ({ key: `filler-${i}` })));
  const viewer = await signIn(await newPage({ javaScriptEnabled: false }), "viewer");
  for (const name of ["Events", "Next", "#3"]) await follow(viewer, name);
  await see(viewer, "The payload is hidden");
  assert.equal(await viewer.getByRole("button").count(), 0);
  await visit(viewer, "/permissions");
  await follow(viewer, "Sign out");
  await visit(viewer, "/events");
  await see(viewer, "Access token");
});

test("the Failures page has each error of a handler", async (t) => {
  const admin = await signIn(await newPage(), "admin");
  t.after(() => admin.close());
  await control("/handler-errors");
  await visit(admin, "/failures?tasks=1");
  await see(admin, "RuntimeError: <b>invalid_api_key</b>");
  await see(admin, "KeyError: Lovelace");
  assert.equal(await admin.getByText("No failures found").count(), 0);
});
