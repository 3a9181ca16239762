// Needs a test database with schema.sql in DATABASE_URL.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startDelivery } from "@outrider-dev/client/testing";
import { addWebsite, handlers, pool } from "./websites";

after(() => pool.end());

test("a website is classified after more refusals than it has attempts", async (t) => {
  const statuses = [429, 503, 529, 200];
  t.mock.method(globalThis, "fetch", async () => new Response("news", { status: statuses.shift() }));
  const delivery = await startDelivery({ db: process.env.TEST_DATABASE_URL, handlers });
  t.after(() => delivery.stop());

  const site = `${crypto.randomUUID()}.example`;
  await addWebsite(site);
  await delivery.settle();

  const { rows } = await pool.query("select category from websites where url = $1", [site]);
  assert.deepEqual(rows, [{ category: "news" }]);
});
