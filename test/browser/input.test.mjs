// Unusual data, invalid requests and a database outage.
import assert from "node:assert/strict";
import { test } from "node:test";
import { base, button, control, enqueue, follow, newPage, see, signIn, visit } from "./fixture.mjs";

const markup = "'></pre><img src=x onerror=alert()><script>alert()</script>";
const keys = ["a/../b", "100% %2F", 'two "words" & #more;', "주문-1"];
await enqueue(
  { key: markup, type: markup, error: markup, payload: `{"text":"${markup}","n":9007199254740993}` },
  { key: "large", payload: JSON.stringify("x".repeat(9 << 20)) },
  { key: "binary", payload: Buffer.alloc(100_000, "ff00", "hex") },
  ...[markup, ...keys].map((key) => ({ key })),
);
const page = await signIn(await newPage(), "admin");

/** @param {string} text */
async function seeAsText(text) {
  await see(page, text);
  assert.equal(await page.locator("main :is(img, script)").count(), 0, page.url());
}

test("markup in payloads, keys and errors stays text", async () => {
  for (const path of ["/", "/failures", "/keys", "/event?id=1"]) {
    await visit(page, path);
    await seeAsText(markup);
  }
  await seeAsText(`"text": "${markup}", "n": 9007199254740993`);
  await follow(page, "Redrive");
  await seeAsText(markup);
  await visit(page, "/events");
  await enqueue({ key: `live ${markup}` });
  await seeAsText(`live ${markup}`);
});

test("keys with special characters work in links", async () => {
  for (const key of keys) {
    await visit(page, "/events");
    await follow(page, key);
    assert.deepEqual(await page.locator("tbody code").allTextContents(), [key]);
  }
});

test("large and binary payloads have a bounded preview", async () => {
  for (const [row, text] of [["2", "Only the first 64 KiB"], ["3", "ff 00 ff 00"]]) {
    await visit(page, `/event?id=${row}`);
    await see(page, text);
    assert.ok((await page.content()).length < 100_000);
  }
});

test("an invalid filter is explained and kept", async () => {
  await visit(page, "/events?where=flavor:mint", 400);
  assert.match(await page.getByRole("alert").innerText(), /flavor/);
  assert.equal(await page.getByRole("searchbox").inputValue(), "flavor:mint");
});

test("an edited payload can be uploaded", async () => {
  await visit(page, "/operations/new?verb=edit&where=row:1");
  await page.getByLabel("upload a file").setInputFiles({ name: "new.json", mimeType: "application/json", buffer: Buffer.from('["uploaded"]') });
  await follow(page, "Preview");
  await see(page, '"uploaded"');
});

test("oversized requests are refused", async () => {
  await visit(page, `/events?where=${"x".repeat(9000)}`, 414);
  await visit(page, "/confirm/pause?subject=orders");
  await page.getByLabel("Reason").fill("x".repeat(66_000));
  await follow(page, "Pause delivery");
  await see(page, "the request body is too large");
});

test("a slow preview of a replay shows its progress", async () => {
  const slow = await signIn(await newPage(), "operator");
  const progress = /\/api\/v1\/previews\/progress/;
  await visit(slow, "/operations/new?verb=replay");
  await slow.route(progress, (route) => route.fulfill({ json: { searched: 3, archives: 7 } }));
  const polled = slow.waitForRequest(progress);
  // The page stays after a response without content.
  await slow.route(/\/operations\/preview/, (route) => polled.then(() => route.fulfill({ status: 204 })));
  await button(slow, "Preview").click();
  await see(slow, "Searched 3 of 7 archives.");
  const actual = await slow.request.get((await polled).url());
  assert.deepEqual(await actual.json(), { searched: 0, archives: 0 });
  await slow.close();
});

test("a database outage shows no figures, and the page recovers", async () => {
  await visit(page, "/");
  await control("/database/down");
  await see(page, "The database is unavailable");
  for (const path of ["/failures", "/destinations", "/"]) {
    assert.equal(await page.locator(".figures, .chart, .tally, table, .count:not(:empty)").count(), 0);
    await visit(page, path, 503);
  }
  await control("/database/up");
  await see(page, "Oldest undelivered");
});

test("repeated failed sign-ins are refused", async () => {
  let status = 401;
  for (let attempts = 0; status === 401 && attempts < 20; attempts++) {
    status = (await page.request.post(`${base}/login`, { form: { token: "mistyped" } })).status();
  }
  assert.equal(status, 429);
  await visit(page, "/login");
  await signIn(page, "admin");
  await see(page, "too many failed sign-in attempts");
});
