import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { EventEmitter, once } from "node:events";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { EventDispatcher } from "../src/embedded/listeners.js";
import { Fail, type ListenerEvent, type Listeners, Outbox, start, type StartOptions } from "../src/index.js";
import { startDelivery } from "../src/testing/index.js";
import { Database, missing } from "./database.js";
import { libraries } from "./libraries.js";

async function until(t: TestContext, condition: () => unknown): Promise<void> {
  while (!condition()) await sleep(10, undefined, { signal: t.signal });
}

test("each key of fromByType becomes an entry of the settings", () => {
  const listeners: Listeners = {
    view: { from: "now", fromByType: { Paid: "earliest", Sent: "now" }, handlers: { Placed: String, Paid: String, Sent: String } },
    audit: { fromByType: { "*": "now" }, allTypes: String },
  };
  assert.deepEqual(new EventDispatcher(listeners, String).describe(), [
    { name: "view", types: ["Placed", "Paid", "Sent"], from: "now", type_from: [{ types: ["Paid"], from: "earliest" }, { types: ["Sent"], from: "now" }] },
    { name: "audit", types: [], from: undefined, type_from: [{ types: [], from: "now" }] },
  ]);
});

test("a wildcard and a wrong fromByType stop the start", async () => {
  const handlers = { Paid: String };
  const cases: [object, RegExp][] = [
    [{ handlers: { "order.*": String } }, /"order\.\*", but types have no wildcards; list each type, or use allTypes/],
    [{ handlers: { "*": String } }, /no wildcards/],
    [{ handlers, fromByType: "now" }, /fromByType must be an object/],
    [{ handlers, fromByType: new Map([["Paid", "now"]]) }, /fromByType must be an object/],
    [{ handlers, fromByType: { Paid: "latest" } }, /fromByType.Paid must be "earliest" or "now"/],
    [{ handlers, fromByType: { Payd: "now" } }, /fromByType.Payd has no handler/],
    [{ handlers, fromByType: { "*": "now" } }, /has no handler/],
    [{ allTypes: String, fromByType: { Paid: "now" } }, /has no handler/],
  ];
  for (const [view, problem] of cases) await assert.rejects(start({ database: "unused", listeners: { view } as Listeners }), problem);
});

for (const [server, name] of [["postgres", "pg"], ["mysql", "mysql2"]] as const) {
  describe(`listeners on ${server}`, { skip: missing(server), timeout: 180_000 }, () => {
    async function setUp(t: TestContext) {
      const db = new Database(server);
      await db.createEmpty();
      const library = libraries[server][name]?.(db.url) ?? assert.fail(name);
      const directory = mkdtempDisposableSync(join(tmpdir(), "outrider-"));
      const config = join(directory.path, "outrider.yaml");
      writeFileSync(config, "destinations: [{name: view, retry: {base: 10ms}}]");
      const running: { stop(): Promise<void> }[] = [];
      const children: ChildProcess[] = [];
      const spawned = (message: unknown) => children.push((message as { process: ChildProcess }).process);
      subscribe("child_process", spawned);
      t.after(async () => {
        unsubscribe("child_process", spawned);
        await Promise.all([...running.map((worker) => worker.stop()), library.close()]);
        await db.drop();
        directory.remove();
      });
      const logger = { debug: String, info: String, warn: String, error: String };
      const keep = <Worker extends (typeof running)[number]>(worker: Worker) => (running.push(worker), worker);
      return {
        children,
        run: (listeners: Listeners, options?: Partial<StartOptions>) => start({ database: db.url, createTables: true, config, logger, listeners, ...options }).then(keep),
        deliver: (listeners: Listeners) => startDelivery({ db: db.url, listeners }).then(keep),
        /** An event such as "a1" has the key a. */
        publish: (type: string, ...events: string[]) =>
          library.transaction((tx) => new Outbox().enqueue(tx, events.map((text) => ({ aggregateType: "order", aggregateId: text.charAt(0), type, payload: JSON.stringify(text) })))),
      };
    }

    test("each key keeps its order through failures, and a further listener must say where it begins", async (t) => {
      const { run, publish } = await setUp(t);
      const seen: string[] = [];
      const apply = ({ payload, attempt }: ListenerEvent) => (payload === "a1" && attempt < 3 ? new Error("busy") : seen.push(`${payload}/${attempt}`));
      const view = { handlers: { Placed: apply, Paid: apply } };
      const worker = await run({ view });
      await publish("Placed", "a1", "b1");
      await publish("Other", "a2");
      await publish("Paid", "a3", "b2");
      await until(t, () => seen.length === 4);
      assert.deepEqual(seen.toSorted((x, y) => x.charCodeAt(0) - y.charCodeAt(0)), ["a1/3", "a3/1", "b1/1", "b2/1"]);
      await worker.stop();
      await assert.rejects(run({ view, audit: { allTypes: apply } }), /from: "earliest".*from: "now"/s);
    });

    test("an added type needs fromByType, and gets the events that were excluded", async (t) => {
      const { run, publish } = await setUp(t);
      const seen: unknown[] = [];
      const apply = ({ payload }: ListenerEvent) => seen.push(payload);
      const worker = await run({ view: { from: "earliest", handlers: { Placed: apply } } });
      await publish("Paid", "a1");
      await publish("Placed", "a2");
      await until(t, () => seen.length === 1);
      await worker.stop();
      const view = { from: "earliest", handlers: { Placed: apply, Paid: apply } } as const;
      await assert.rejects(run({ view }), /fromByType: \{ "Paid": "earliest" \}/);
      await run({ view: { ...view, fromByType: { Paid: "earliest" } } });
      await until(t, () => seen.length === 2);
      assert.deepEqual(seen, ["a2", "a1"]);
    });

    test("a registration after the start throws", async (t) => {
      const { run } = await setUp(t);
      const view = { handlers: { Placed: String } };
      const listeners = { view };
      await run(listeners);
      assert.throws(() => Object.assign(view.handlers, { Paid: String }), TypeError);
      assert.throws(() => Object.assign(view, { handlers: { Paid: String } }), TypeError);
      assert.throws(() => Object.assign(listeners, { mail: view }), TypeError);
    });

    test("the log has no properties of an error, and onError gets the error itself", async (t) => {
      const { run, publish } = await setUp(t);
      const log: string[] = [];
      const record = (line: string) => log.push(line);
      const logger = { debug: record, info: record, warn: record, error: record };
      const error = Object.assign(new Error("status 500", { cause: { authorization: "secret" } }), { config: { authorization: "secret" } });
      const listeners = { view: { allTypes: () => Promise.reject(error) } };
      const tasks = { handlers: { Tick: () => Promise.reject(error) }, schedules: { Tick: { everyMs: 1000 } } };
      const worker = await run(listeners, { logger, ...tasks });
      await publish("Placed", "a1");
      for (const subject of ["the listener view", "a task"]) await until(t, () => log.some((line) => line.includes(`${subject} has failed: Error: status 500\n    at `)));
      await worker.stop();
      assert.doesNotMatch(log.join("\n"), /secret/);
      const received: unknown[] = [];
      await run(listeners, { onError: (thrown) => received.push(thrown) });
      await publish("Placed", "b1");
      await until(t, () => received.length > 0);
      assert.equal(received[0], error);
    });

    test("a key waits for a handler that a killed child has left running", async (t) => {
      const { run, publish, children } = await setUp(t);
      const [gate, seen] = [new EventEmitter(), [] as unknown[]];
      const allTypes = async ({ payload, signal }: ListenerEvent) => {
        if (seen.push(payload) === 1) await once(gate, "open").then(() => seen.push(`aborted: ${signal.aborted}`));
      };
      await run({ view: { allTypes } });
      await publish("Placed", "a1", "a2");
      await until(t, () => seen.length === 1);
      children[0]?.kill("SIGKILL");
      await until(t, () => children.length === 2);
      let refused = false;
      const input = children[1]?.stdin ?? assert.fail();
      const write = input.write.bind(input);
      t.mock.method(input, "write", (line: string) => ((refused ||= line.includes('"outcome":"running"')), write(line)));
      await until(t, () => refused);
      gate.emit("open");
      await until(t, () => seen.includes("a2"));
      assert.deepEqual(seen, ["a1", "aborted: true", "a1", "a2"]);
    });

    test("a stop waits for a handler, and then aborts it without using an attempt", async (t) => {
      const { run, publish } = await setUp(t);
      const [gate, seen] = [new EventEmitter(), [] as string[]];
      const allTypes = ({ payload, attempt, signal }: ListenerEvent) => (seen.push(`${payload}/${attempt}`), once(gate, "open", { signal }));
      const first = await run({ view: { allTypes } });
      await publish("Placed", "a1");
      await until(t, () => seen.length === 1);
      const stopped = first.stop();
      gate.emit("open");
      await stopped;
      await publish("Placed", "a2");
      for (const calls of [2, 3]) {
        const worker = await run({ view: { allTypes } }, { shutdownWaitMs: 0 });
        await until(t, () => seen.length === calls);
        await worker.stop();
        assert.equal(gate.listenerCount("open"), 0);
      }
      assert.deepEqual(seen, ["a1/1", "a2/1", "a2/1"]);
    });

    test("startDelivery runs several listeners, records the events, and reports a failure", async (t) => {
      const { deliver, publish } = await setUp(t);
      const seen: string[] = [];
      const apply = ({ listener, payload }: ListenerEvent) => seen.push(`${listener} ${payload}`);
      const delivery = await deliver({ view: { handlers: { Placed: apply, Paid: () => new Fail("no such order") } }, audit: { allTypes: apply } });
      await publish("Placed", "a1");
      await delivery.settle();
      assert.deepEqual(seen.sort(), ["audit a1", "view a1"]);
      delivery.assertEvent({ type: "Placed" });
      await publish("Paid", "a2");
      await assert.rejects(delivery.settle(), /no such order/);
    });
  });
}
