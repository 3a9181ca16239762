import assert from "node:assert/strict";
import { test } from "node:test";
import { describeHandlers } from "../src/handler.js";
import { Fail, taskEndpoint, type TaskHandlers, withFailureHandler, withMaxAttempts } from "../src/index.js";
import { failureTask, FakeOutbox, runTask } from "../src/testing/index.js";
import { probeRequest, SECRET, taskRequest } from "./request.js";

const nothing = (): void => undefined;

test("a failure handler gets the payload and the failure, and a member gets its batch", async () => {
  const outbox = new FakeOutbox();
  await outbox.addBatch({ execute: 0, transaction: 0 }, "김 %41", [{ type: "Charge", payload: { at: new Date(0) }, uniqueKey: "k", group: "g" }]);
  const task = outbox.assertTask({ type: "Charge" });
  const handlers: TaskHandlers<{ Charge: { at: Date } }> = {
    Charge: withFailureHandler(
      ({ batch, payload }) => `${batch} ${payload.at.slice(0, 4)}`,
      ({ payload, failure, batch, uniqueKey, type }) => {
        assert.deepEqual([payload?.at.slice(0, 4), batch, uniqueKey, type], ["1970", undefined, task.id, "Charge.failed"]);
        assert.deepEqual(failure, { id: task.id, uniqueKey: "k", group: "g", batch: "김 %41", errorClass: "refused", error: "거절", mayHaveRun: false, superseded: false, canceled: true });
        return new Fail("no address");
      },
    ),
  };
  assert.deepEqual(await runTask(handlers, task), { outcome: "complete", result: "김 %41 1970" });
  assert.deepEqual(await runTask(handlers, failureTask(task, { error: "거절", mayHaveRun: false, canceled: true })), { outcome: "fail", message: "no address" });
});

test("a failure handler gets no payload if it cannot be decoded", async () => {
  const handlers: TaskHandlers<{ Charge: { at: Date } }> = {
    Charge: withFailureHandler(
      { parse: (payload) => ({ at: new Date((payload as { at: { iso: string } }).at.iso) }), run: ({ payload }) => payload.at.toISOString() },
      ({ payload, body }) => `${payload?.at.getTime()} ${body.length}`,
    ),
  };
  const result = async (payload: object) => runTask(handlers, failureTask({ type: "Charge", payload }));
  assert.deepEqual(await result({ at: { iso: 5 } }), { outcome: "complete", result: "5 16" });
  assert.deepEqual(await result({ renamed: 5 }), { outcome: "complete", result: "undefined 13" });
});

test("a failure handler is listed, and refuses a request without a failure", async () => {
  for (const T of [withMaxAttempts(2, withFailureHandler(nothing, nothing)), withFailureHandler(withMaxAttempts(2, nothing), nothing)]) {
    assert.equal(JSON.stringify(describeHandlers({ T })), '[{"type":"T","max_attempts":2},{"type":"T.failed","failure_of":"T"}]');
  }
  const endpoint = taskEndpoint({ secrets: SECRET, handlers: { T: withFailureHandler(nothing, nothing) } });
  assert.equal(await (await endpoint(probeRequest())).text(), "T\nT.failed\n");
  for (const headers of [{}, { "outrider-failure": "e30=" }, { "outrider-failure": "{" }]) {
    assert.equal((await endpoint(taskRequest({ type: "T.failed", headers }))).status, 422);
  }
});

test("invalid failure handlers are refused", () => {
  const both = withFailureHandler(nothing, nothing);
  for (const [handlers, message] of [
    [{ T: both, "T.failed": nothing }, /conflicts with the failure handler/],
    [{ ["x".repeat(249)]: both }, /at most 248/],
  ] as const) {
    assert.throws(() => taskEndpoint({ secrets: SECRET, handlers: handlers as TaskHandlers }), message);
  }
  assert.throws(() => withFailureHandler(both, nothing), /already has/);
  assert.throws(() => withFailureHandler(nothing, both), /itself/);
});
