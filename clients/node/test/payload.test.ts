import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { Outbox, ValidationError } from "../src/index.js";
import { parseJson } from "../src/payload.js";
import { runTask, startDelivery } from "../src/testing/index.js";
import { Database, missing } from "./database.js";
import { libraries } from "./libraries.js";
import { REFUSED, Values } from "./values.js";

const seed = process.env.OUTRIDER_TEST_SEED ?? "1";

test(`a payload arrives equal, or is refused at enqueueing (seed ${seed})`, { skip: missing("postgres") }, async (t) => {
  const db = new Database("postgres");
  await db.createEmpty();
  const library = libraries.postgres.pg?.(db.url) ?? assert.fail();
  const received = new Map<number, unknown>();
  const delivery = await startDelivery({ db: db.url, handlers: { T: ({ uniqueKey, payload }) => received.set(Number(uniqueKey), payload) } });
  t.after(() => Promise.all([delivery.stop(), library.close()]).then(() => db.drop()));

  const [outbox, values] = [new Outbox(), new Values(seed)];
  const samples = Array.from({ length: 500 }, () => values.payload());
  await library.transaction(async (tx) => {
    for (const [i, [payload, , contentType]] of samples.entries()) {
      await outbox.enqueueTask(tx, { type: "T", uniqueKey: String(i), payload, contentType }).catch((error: unknown) => received.set(i, error instanceof ValidationError ? REFUSED : error));
    }
  });
  await delivery.settle({ timeoutMs: 300_000 });
  for (const [i, [payload, expected]] of samples.entries()) assert.deepEqual({ given: inspect(payload), received: received.get(i) }, { given: inspect(payload), received: expected });
});

test("an integer from another language keeps its digits", async () => {
  const cases: [string, unknown][] = [
    ["9007199254740993", 9007199254740993n],
    ['{"9007199254740993": [-9223372036854775807, "\\"9007199254740993\\\\", 9007199254740991]}', { "9007199254740993": [-9223372036854775807n, '"9007199254740993\\', 2 ** 53 - 1] }],
    ["[0.30000000000000004, 9007199254740993e-16, 1e-0000000000000001]", [0.1 + 0.2, 0.9007199254740993, 0.1]],
    [`["${'\\"'.repeat(400_000)}", 18446744073709551615]`, ['"'.repeat(400_000), 2n ** 64n - 1n]],
  ];
  for (const [json, expected] of cases) {
    assert.deepEqual(await runTask({ T: ({ payload }) => assert.deepEqual(payload, expected) }, { type: "T", payload: json }), { outcome: "complete" });
  }
});

test("a long integer keeps its digits at any position", () => {
  for (let length = 0; length < 40; length++) {
    for (const [before, sign] of [["", ""], ["", "-"], [" ", ""], ["\n", ""]]) {
      const digits = "1".repeat(length);
      const integer = `${before}${sign}9007199254740993`;
      assert.deepEqual(parseJson(Buffer.from(`["${digits}",${integer}]`)), [digits, BigInt(integer)]);
      assert.equal(parseJson(Buffer.from(" ".repeat(length) + integer)), BigInt(integer));
    }
  }
});
