import assert from "node:assert/strict";
import { test } from "node:test";
import { explain } from "../src/explain.js";

test("the hint for a missing table quotes the schema for a shell", () => {
  const missing = Object.assign(new Error("missing"), { code: "42P01" });
  const words = { Jobs_1: "Jobs_1", "my app": "'my app'", a$b: "'a$b'", "bob's": "'bob'\\''s'" };
  for (const [schema, word] of Object.entries(words)) {
    const { message } = explain("insert into", { set: "stream", name: "outbox_events", schema }, missing);
    assert.ok(message.endsWith(`outrider migrate up --schema ${word}`), message);
    assert.match(message, /only with the option to/);
  }
});
