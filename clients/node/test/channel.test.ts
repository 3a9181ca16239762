import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { describe, test } from "node:test";
import { TaskDispatcher } from "../src/dispatch.js";
import { type Application, Channel } from "../src/embedded/channel.js";
import { EventDispatcher } from "../src/embedded/listeners.js";
import { type Delivery, type ListenerEvent, type Listeners, start, type TaskHandlers, withMaxAttempts } from "../src/index.js";
import { load } from "./load.js";

interface Reply {
  reply: number;
  outcome: string;
  message?: string;
}

function application(handlers: TaskHandlers, listeners: Listeners = {}): Application {
  const onError = () => undefined;
  return { tasks: new TaskDispatcher(handlers, onError), events: new EventDispatcher(listeners, onError), maxBodyBytes: 100 };
}

/** Plays the part of a child. */
function connect(app: Application) {
  const [written, replies] = [new EventEmitter(), [] as Reply[]];
  const write = (line: string) => {
    assert.match(line, /^\{"reply":.*\n$/);
    written.emit("reply", replies.push(JSON.parse(line)));
  };
  const channel = new Channel(app, write, () => undefined);
  /** Sends text in chunks of the given size, and returns the next replies. */
  async function exchange(text: string, count: number, size = Infinity): Promise<Reply[]> {
    for (let bytes = Buffer.from(text); bytes.length > 0; bytes = bytes.subarray(size)) channel.push(bytes.subarray(0, size));
    while (replies.length < count) await once(written, "reply");
    return replies.splice(0).sort((a, b) => a.reply - b.reply);
  }
  return { channel, exchange, replies };
}

const task = (call: number, type: string, id = call) => `task ${JSON.stringify({ call, headers: { "webhook-id": String(id), "outrider-type": type } })}\n`;
const event = (call: number, members: object = {}) => `event ${JSON.stringify({ call, listener: "view", id: String(call), key: "k", ...members })}\n`;
const outcomes = (replies: Reply[]) => replies.map(({ outcome }) => outcome);

async function untilAborted({ signal }: Delivery): Promise<void> {
  if (!signal.aborted) await once(signal, "abort");
  signal.throwIfAborted();
}

describe("channel.json", { timeout: 30_000 }, () => {
  const handlers: TaskHandlers = { Echo: ({ payload }) => payload, Header: ({ headers }) => headers.get("tenant"), Cost: ({ reportCost }) => reportCost(0.25), Block: untilAborted };
  const view = { handlers: { Accept: () => "ignored", Throw: () => assert.fail(), Wait: untilAborted } };
  for (const { name, steps } of load("channel").exchanges) {
    test(name, async () => {
      for (const size of [Infinity, 1, 7]) {
        const { exchange } = connect(application(handlers, { view }));
        for (const step of steps) {
          const replies = await exchange(step.child, step.replies.length, size);
          assert.equal(replies.length, step.replies.length);
          for (const expected of step.replies) {
            const reply = replies.find((candidate) => candidate.reply === expected.reply);
            assert.partialDeepStrictEqual({ ...reply, lines: reply?.message?.split("\n").slice(0, -1).sort() }, expected);
          }
        }
      }
    });
  }
});

test("an outcome is written before the next handler begins", async () => {
  const Quick = async () => void (await Promise.all([Promise.resolve()]));
  const child = connect(application({ Quick, Next: () => `${child.replies.length} written` }));
  assert.equal((await child.exchange(task(1, "Quick") + task(2, "Next"), 2))[1]?.message, "1 written");
});

test("the handlers of a dead child are aborted, and hold their task and key until they end", async () => {
  const gate = new EventEmitter();
  const signals: AbortSignal[] = [];
  const T = ({ signal }: Delivery) => signals.push(signal) > 2 || once(gate, "open");
  const app = application({ T }, { view: { allTypes: T }, other: { allTypes: () => undefined } });
  const [dead, next] = [connect(app), connect(app)];
  await dead.exchange(task(1, "T") + event(2) + 'cancel {"call":3,"id":"none"}\n', 1);
  await dead.exchange(task(4, "T"), 0);
  dead.channel.close();
  assert.deepEqual(outcomes(await next.exchange(task(1, "T") + event(2) + 'cancel {"call":3,"id":"1"}\n' + event(4, { listener: "other" }), 4)), ["running", "running", "done", "done"]);
  assert.deepEqual(signals.map(({ aborted }) => aborted), [true, true]);
  gate.emit("open");
  assert.deepEqual(outcomes(await next.exchange(task(5, "T", 1) + event(6), 2)), ["done", "done"]);
  assert.deepEqual(dead.replies, []);
});

test("a call that is abandoned while the loop is blocked does not start", async () => {
  const started: string[] = [];
  const record = ({ id }: Delivery) => void started.push(id);
  const Block = () => {
    setImmediate(() => {
      child.channel.push(Buffer.from('abandon {"call":4}\nabandon {"call":5}\n'));
    });
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
  };
  const child = connect(application({ T: record, Block }, { view: { allTypes: record } }));
  const abandonedAtOnce = task(1, "T") + event(2) + 'abandon {"call":1}\nabandon {"call":2}\n';
  const replies = await child.exchange(abandonedAtOnce + task(3, "Block") + task(4, "T") + event(5) + task(6, "T"), 6);
  assert.deepEqual(outcomes(replies), ["unstarted", "unstarted", "done", "unstarted", "unstarted", "done"]);
  assert.deepEqual(started, ["6"]);
});

test("a probe does not wait for the queued calls", () => {
  const child = connect(application({ T: () => undefined }));
  child.channel.push(Buffer.from(task(1, "T") + 'probe {"call":2}\n'));
  assert.deepEqual(child.replies, [{ reply: 2, outcome: "done", message: "T\n" }]);
});

test("an interruption concerns only tasks", async () => {
  const { exchange } = connect(application({ T: untilAborted }, { view: { handlers: { Wait: untilAborted, Next: () => undefined } } }));
  await exchange(task(1, "T") + event(2, { type: "Wait" }) + 'cancel {"call":3,"id":"none"}\n', 1);
  const replies = await exchange("interrupt\n" + task(4, "T") + event(5, { type: "Next", key: "other" }), 3);
  assert.deepEqual(replies.map(({ reply, outcome }) => [reply, outcome]), [[1, "interrupted"], [4, "interrupted"], [5, "done"]]);
});

test("a long or unreadable exception gets a reply", async () => {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  const { exchange } = connect(application({ Long: () => new Error("é".repeat(1 << 20)), Unreadable: () => Promise.reject(proxy) }));
  const replies = await exchange(task(1, "Long") + task(2, "Unreadable"), 2);
  assert.deepEqual(outcomes(replies), ["threw", "threw"]);
  assert.ok(Buffer.byteLength(replies[0]?.message ?? "") <= 1 << 20);
});

test("a listener receives the event's properties", async () => {
  const seen: ListenerEvent[] = [];
  const members = { size: 2, type: "Paid", aggregate_type: "order", aggregate_id: "7", content_type: "text/plain", created_at: "2027-01-02T03:04:05.123456Z", schema_version: "2", attempt: 3, max_attempts: 4, headers: { Tenant: "café" } };
  await connect(application({}, { view: { allTypes: (received) => seen.push(received) } })).exchange(event(1, members) + "é", 1);
  const expected = { listener: "view", id: "1", type: "Paid", aggregateType: "order", aggregateId: "7", key: "k", schemaVersion: "2", attempt: 3, maxAttempts: 4, payload: "é", body: Buffer.from("é") };
  assert.partialDeepStrictEqual({ ...seen[0] }, { ...expected, createdAt: new Date("2027-01-02T03:04:05.123Z") });
  assert.equal(seen[0]?.headers.get("Tenant"), "café");
});

test("a listener's types follow from those of the events", async () => {
  const seen: unknown[] = [];
  const listeners: Listeners<{ Placed: { at: Date }; Paid: number }> = { view: { handlers: { Placed: ({ payload }) => seen.push(payload.at.slice(0, 4)) } } };
  const handlers: TaskHandlers<{ Mail: string }> = { Mail: ({ payload }) => payload.trim() };
  await assert.rejects(start({ database: undefined, handlers, listeners }), /database must be a URL/);
  await connect(application({}, listeners as Listeners)).exchange(event(1, { type: "Placed", size: 19 }) + '{"at":"2027-01-02"}', 1);
  assert.deepEqual(seen, ["2027"]);
});

test("an unusable listener is refused", () => {
  const T = () => undefined;
  for (const [view, message] of [
    [T, /listeners.view needs either handlers/],
    [{ handlers: {} }, /needs either/],
    [{ handlers: { T }, allTypes: T }, /needs either/],
    [{ handlers: { T }, form: "now" }, /view.form is unknown/],
    [{ handlers: { T }, from: "latest" }, /view.from must be/],
    [{ handlers: { "": T } }, /empty type/],
    [{ handlers: { T: undefined } }, /view.handlers.T must be a function/],
    [{ allTypes: withMaxAttempts(2, T) }, /cannot use withMaxAttempts/],
  ] as const) {
    assert.throws(() => application({}, { view: view as never }), message);
  }
});
