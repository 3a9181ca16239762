import assert from "node:assert/strict";
import { test } from "node:test";
import { format } from "node:util";
import { taskEndpoint } from "../src/index.js";
import { describeError } from "../src/log.js";
import { SECRET, taskRequest } from "./request.js";

function withRequest(error: Error): Error {
  return Object.assign(error, { config: { authorization: "secret" }, errors: ["secret"] });
}

test("an endpoint logs the message, stack and causes of an error, but no other properties", async (t) => {
  const logged = t.mock.method(console, "error", () => undefined);
  const error = withRequest(new Error("status 500", { cause: withRequest(new TypeError("reset")) }));
  await taskEndpoint({ secrets: SECRET, handlers: { T: () => Promise.reject(error) } })(taskRequest());
  const text = logged.mock.calls.map((call) => format(...call.arguments)).join();
  assert.match(text, /^Error: status 500\n {4}at .*\ncaused by: TypeError: reset\n {4}at /s);
  assert.doesNotMatch(text, /secret/);
});

test("any thrown value is described without its properties", () => {
  const cycle = new Error("first");
  cycle.cause = new Error("second", { cause: cycle });
  const renamed = new Error("old");
  renamed.stack = "Error: old";
  renamed.message = "new";
  const cases: [unknown, RegExp][] = [
    [new AggregateError([withRequest(new Error("a")), "b"], "all"), /^AggregateError: all\n.*includes: Error: a\n.*includes: b$/s],
    [new SuppressedError(withRequest(new Error("a")), "b"), /includes: Error: a\n.*includes: b$/s],
    [new AggregateError(Array.from({ length: 1000 }, (_, n) => n)), /includes: 18\nfurther errors are omitted$/],
    [cycle, /^Error: first\n.*caused by: Error: second(\n {4}at [^\n]*)+$/s],
    [renamed, /^new\nError: old$/],
    [{ message: "declined", token: "secret", cause: ["secret"] }, /^declined\ncaused by: a value that is not an Error$/],
    [Object.assign(Object.create(null), { token: "secret" }), /^a value that is not an Error$/],
    ["text", /^text$/],
    [undefined, /^undefined$/],
  ];
  for (const [thrown, expected] of cases) {
    assert.match(describeError(thrown), expected);
    assert.doesNotMatch(describeError(thrown), /secret/);
  }
});
