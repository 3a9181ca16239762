import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { describe, test } from "node:test";
import { idGenerator } from "../src/id.js";
import * as outrider from "../src/index.js";
import { Interruption } from "../src/outcome.js";
import { runTask } from "../src/testing/index.js";
import { recordingConnection } from "./connection.js";
import { load } from "./load.js";
import { probeRequest, SECRET, taskRequest } from "./request.js";

const { Defer, Fail, HoldType, Inbox, Outbox, Retry, Snooze, taskEndpoint } = outrider;

interface Input {
  config: { dialect: string; payload?: "json" };
  events?: object[];
  tasks?: object[];
}

function toMessage<Message>({ delayMicros, availableAt, ...rest }: { delayMicros?: number; availableAt?: string }): Message {
  return { ...rest, delayMs: delayMicros && delayMicros / 1000, availableAt: availableAt && new Date(availableAt) } as Message;
}

/** Returns the statements, and the result or the error. */
async function enqueue({ config: { dialect, payload, ...rest }, events, tasks }: Input, affected?: number) {
  const { tx, statements } = recordingConnection(dialect, affected);
  try {
    const limits = Object.fromEntries(Object.entries(rest).map(([name, value]) => [name, value === -1 ? Infinity : value]));
    const outbox = new Outbox({ ...limits, payloadColumn: payload });
    const result = await (events ? outbox.enqueue(tx, events.map(toMessage<outrider.NewEvent>)) : outbox.enqueueTask(tx, (tasks ?? []).map(toMessage<outrider.NewTask>)));
    return { statements, result };
  } catch (error) {
    return { statements, error };
  }
}

const EVENT = { aggregateType: "order", aggregateId: "42", type: "OrderPlaced" };
const POSTGRES = { dialect: "postgres" };

function assertArgument(actual: unknown, expected: { json?: object; time?: string } | string | number | null): void {
  if (typeof expected === "string") assert.equal(String(actual), expected);
  else if (typeof expected === "number") assert.equal(actual, BigInt(expected));
  else if (expected?.json) assert.deepEqual(JSON.parse(String(actual)), expected.json);
  else if (expected?.time) assert.deepEqual(new Date(String(actual)), new Date(expected.time));
  else assert.deepEqual(actual, expected);
}

describe("statements.json", () => {
  const { cases, splits, added } = load("statements");
  for (const c of cases) {
    test(c.name, async () => {
      const { statements, error } = await enqueue(c);
      assert.ifError(error);
      assert.deepEqual(statements.map(({ sql, args }) => [sql, args.length]), [[c.sql, c.args.length]]);
      statements[0]?.args.forEach((actual, i) => assertArgument(actual, c.args[i]));
    });
  }
  for (const c of load("statements").changes) {
    test(c.name, async () => {
      const rest = [...c.statements];
      const query = (query: string | { sql: string }, args: unknown[]) => {
        const { sql, args: expected, result } = rest.shift();
        assert.deepEqual([typeof query === "string" ? query : query.sql, args.length], [sql, expected.length]);
        args.forEach((actual, i) => assertArgument(actual, expected[i]));
        const rows = result === null ? [] : [{ id: result }];
        if (sql.startsWith("SELECT")) return Promise.resolve(c.config.dialect === "mysql" ? [rows] : { rows });
        return Promise.resolve(c.config.dialect === "mysql" ? [{ affectedRows: result }] : { rowCount: result });
      };
      const tx = { ...recordingConnection(c.config.dialect).tx, query };
      const task = toMessage<outrider.NewTask & { uniqueKey: string }>(c.task);
      const { type, uniqueKey, delayMs, availableAt } = task;
      const outbox = new Outbox();
      const calls: Record<string, () => Promise<boolean>> = {
        cancel: () => outbox.cancelTask(tx, type, uniqueKey),
        stop: () => outbox.stopTaskByKey(tx, type, uniqueKey),
        stopById: () => outbox.stopTask(tx, c.task.id),
        move: () => outbox.moveTask(tx, type, uniqueKey, { delayMs, availableAt }),
        replace: () => outbox.replaceTask(tx, task),
      };
      const call = calls[c.call] ?? assert.fail(c.call);
      if (c.refused) await assert.rejects(call, { field: new RegExp(`^${c.refused}`) });
      else assert.equal(await call(), c.returns);
      assert.deepEqual(rest, []);
    });
  }
  for (const c of load("statements").lookups) {
    test(c.name, async () => {
      const statements: object[] = [];
      const query = (query: string | { sql: string }, args: unknown[]) => {
        statements.push({ sql: typeof query === "string" ? query : query.sql, args: args.map(String), result: null });
        return Promise.resolve(c.config.dialect === "mysql" ? [[]] : { rows: [] });
      };
      const db = { ...recordingConnection(c.config.dialect).tx, query };
      const outbox = new Outbox({ schema: c.config.schema });
      const found = c.task.id ? outbox.findTask(db, c.task.id) : outbox.findTaskByKey(db, c.task.type, c.task.uniqueKey);
      if (c.refused) await assert.rejects(found, { field: c.refused });
      else assert.equal(await found, undefined);
      assert.deepEqual(statements, c.statements);
    });
  }
  for (const c of splits) {
    test(c.name, async () => {
      const { statements } = await enqueue({ config: c.config, events: Array(c.count).fill(c.event) });
      assert.deepEqual(statements.map(({ sql }) => sql.split("), (").length), c.rows);
    });
  }
  test("added tasks", async () => {
    for (const c of added) {
      const tasks = Array.from({ length: c.tasks }, (_, i) => ({ type: "T", uniqueKey: String(i) }));
      assert.equal((await enqueue({ config: { dialect: c.dialect }, tasks }, c.rowsAffected)).result, c.added);
    }
  });
});

describe("batches.json", () => {
  const { cases, failures } = load("batches");
  for (const c of cases) {
    test(c.name, async () => {
      const rest = [...c.statements];
      const mysql = c.config.dialect === "mysql";
      const query = (query: string | { sql: string }, args: unknown[]) => {
        const { sql, args: expected, result, rows } = rest.shift();
        assert.deepEqual([typeof query === "string" ? query : query.sql, args.length], [sql, expected.length]);
        args.forEach((actual, i) => assertArgument(actual, expected[i]));
        if (!rows) return Promise.resolve(mysql ? [{ affectedRows: result }] : { rowCount: result });
        const names = sql.startsWith("SELECT id ") ? ["id"] : c.call === "cancel" ? ["task_id"] : ["status", "task_id", "waiting", "pending", "running", "completed", "failed", "canceled"];
        const named = rows.map((row: unknown[]) => Object.fromEntries(row.map((value, i) => [names[i], value])));
        return Promise.resolve(mysql ? [named] : { rows: named });
      };
      const [tx, outbox, members] = [{ ...recordingConnection(c.config.dialect).tx, query }, new Outbox(), (c.members ?? []).map(toMessage)];
      const calls: Record<string, () => Promise<unknown>> = {
        add: () => outbox.addBatch(tx, c.batch, members, { then: c.then && toMessage(c.then), parent: c.parent }),
        addTo: () => outbox.addToBatch(tx, c.batch, members),
        enqueue: () => outbox.enqueueTask(tx, members),
        find: () => outbox.findBatch(tx, c.batch),
        cancel: () => outbox.cancelBatch(tx, c.batch),
      };
      const call = calls[c.call] ?? assert.fail(c.call);
      const errors: Record<string, string> = { exists: "BatchExistsError", closed: "BatchClosedError", uniqueTaken: "UniqueKeyTakenError" };
      if (c.refused) await assert.rejects(call, { field: new RegExp(c.refused) });
      else if (c.error) await assert.rejects(call, { name: errors[c.error] });
      else assert.deepEqual((await call()) ?? null, c.returns);
      assert.deepEqual(rest, []);
    });
  }
  for (const c of failures) {
    test(c.name, async () => {
      const T = outrider.withFailureHandler(
        () => undefined,
        ({ failure: { uniqueKey, errorClass, mayHaveRun, ...rest } }) => JSON.stringify({ ...rest, key: uniqueKey, class: errorClass, may_have_run: mayHaveRun }),
      );
      const response = await taskEndpoint({ secrets: SECRET, handlers: { T } })(taskRequest({ type: "T.failed", headers: { "outrider-failure": c.header } }));
      assert.deepEqual(response.status === 422 ? null : await response.json(), c.failure);
    });
  }
});

describe("limits.json", () => {
  const { cases, configs, reservedHeaders } = load("limits");
  for (const c of cases) {
    test(c.name, async () => {
      const { statements, error } = await enqueue(c);
      if (!c.refused) return assert.ifError(error);
      assert.ok(error instanceof outrider.ValidationError);
      assert.deepEqual({ index: error.index, field: error.field.replace(/\[.*|Ms$/, "") }, c.refused);
      assert.deepEqual(statements, []);
    });
  }
  for (const c of configs) {
    test(c.name, async () => {
      const { error } = await enqueue({ config: c.config, events: [EVENT] });
      if (c.refused) assert.match(String(error), new RegExp(`the option ${c.refused}`));
      else assert.ifError(error);
    });
  }
  test("reserved headers", async () => {
    for (const name of reservedHeaders) {
      assert.match(String((await enqueue({ config: POSTGRES, events: [{ ...EVENT, headers: { [name.toUpperCase()]: "" } }] })).error), /is reserved/);
    }
  });
});

describe("ids.json", () => {
  const { pattern, valid, invalid, sequence } = load("ids");
  test("given IDs", async () => {
    const withId = (id: string) => enqueue({ config: POSTGRES, events: [{ ...EVENT, id }] });
    for (const c of valid) assert.deepEqual((await withId(c.input)).result, [c.id]);
    for (const id of invalid) assert.ok((await withId(id)).error instanceof outrider.ValidationError, id);
  });
  test("the sequence", () => {
    let now = 0;
    const next = idGenerator(() => now);
    for (const c of sequence) {
      now = c.unixMillis;
      assert.equal(next().slice(0, c.prefix.length), c.prefix);
    }
  });
  test("IDs ascend while the clock stands still", () => {
    const ids = Array.from({ length: 10_000 }, idGenerator(() => 1718351660692));
    assert.deepEqual(ids, [...new Set(ids)].sort());
    for (const id of [...ids, outrider.newId()]) assert.match(id, new RegExp(pattern));
  });
});

describe("inbox.json", () => {
  const { statements: expected, cases } = load("inbox");
  for (const c of expected) {
    test(c.name, async () => {
      const { tx, statements } = recordingConnection(c.config.dialect);
      const inbox = new Inbox({ schema: c.config.schema });
      await inbox.once(tx, "a", "1", () => inbox.forget(tx, "a", "1"));
      const probe = c.config.dialect === "postgres" ? [["select 1"]] : [];
      assert.deepEqual(statements.map(({ sql, args }) => [sql, ...args.map(String)]), [[c.insert, "a", "1"], [c.forget, "a", "1"], ...probe]);
    });
  }
  for (const c of cases) {
    test(c.name, async () => {
      const { tx, statements } = recordingConnection("postgres");
      const handled = new Inbox().once(tx, c.consumer, c.eventId, () => undefined);
      if (c.refused) await assert.rejects(handled, { field: c.refused });
      else assert.equal(await handled, true);
      assert.equal(statements.length, c.refused ? 0 : 2);
    });
  }
});

describe("signatures.json", () => {
  const { tasks, webhooks, invalidSecrets } = load("signatures");
  const bodies: Record<string, RegExp> = { unsigned: /is unsigned/, stale: /is stale/, mismatch: /signature is wrong/ };
  const latin1 = (headers: Record<string, string>) => Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, Buffer.from(value).toString("latin1")]));

  for (const c of tasks) {
    test(`task: ${c.name}`, async (t) => {
      t.mock.method(Date, "now", () => c.now * 1000);
      const seen: unknown[] = [];
      const type = c.headers["outrider-type"] || "None";
      const endpoint = taskEndpoint({ secrets: c.secrets, handlers: { [type]: (task: outrider.Task) => seen.push(task.uniqueKey ?? "", task.schemaVersion, task.payload) } });
      const headers = { ...latin1(c.headers), "content-type": "application/octet-stream" };
      const response = await endpoint(new Request("http://localhost/", { method: "POST", headers, body: c.body }));
      if (c.result !== "valid") {
        assert.deepEqual([response.status, seen], [401, []]);
        assert.match(await response.text(), bodies[c.result] as RegExp);
      } else if (type === "None") {
        assert.equal(response.status, 503);
      } else {
        assert.deepEqual([response.status, seen], [204, [c.aggregateId ?? c.headers["outrider-aggregate-id"] ?? "", c.schemaVersion, Buffer.from(c.body)]]);
      }
    });
  }
  for (const c of load("signatures").probes) {
    test(`probe: ${c.name}`, async (t) => {
      t.mock.method(Date, "now", () => c.now * 1000);
      const response = await taskEndpoint({ secrets: c.secrets, handlers: {} })(new Request("http://localhost/", { method: "OPTIONS", headers: c.headers }));
      assert.deepEqual([response.status, response.headers.get("outrider-probe")], [c.result === "valid" ? 200 : 401, "1"]);
      assert.match(await response.text(), bodies[c.result] ?? /^$/);
    });
  }
  for (const c of load("signatures").cancels) {
    test(`cancel: ${c.name}`, async (t) => {
      t.mock.method(Date, "now", () => c.now * 1000);
      const valid = c.result === "valid";
      const cancel = async (): Promise<number> => (await endpoint(new Request("http://localhost/", { method: "OPTIONS", headers: c.headers }))).status;
      const endpoint = taskEndpoint({ secrets: [SECRET, ...c.secrets], handlers: { T: async ({ signal }) => [signal.aborted, await cancel(), signal.aborted].join() } });
      const response = await endpoint(taskRequest({ id: c.headers["webhook-id"] }));
      assert.deepEqual([await response.text(), await cancel()], valid ? ["false,204,true", 404] : ["false,401,false", 401]);
    });
  }
  for (const c of webhooks) {
    test(`webhook: ${c.name}`, (t) => {
      t.mock.method(Date, "now", () => c.now * 1000);
      for (const headers of [latin1(c.headers), new Headers(latin1(c.headers))]) {
        const verify = () => outrider.verifyWebhook(c.secrets, headers, c.body);
        if (c.result === "valid") assert.equal(verify(), c.headers["webhook-id"]);
        else assert.throws(verify, { reason: c.result });
      }
    });
  }
  test("invalid secrets", () => {
    for (const secrets of [...invalidSecrets, undefined, [], [SECRET, undefined]]) {
      assert.throws(() => taskEndpoint({ secrets, handlers: {} }), /the option secrets/);
    }
  });
});

describe("costs.json", () => {
  const { pattern, reports } = load("costs");
  const errors: Record<string, Error> = {
    retry: new Retry("no"),
    exception: new Error("no"),
    defer: new Defer("no", { afterMs: 1 }),
    snooze: new Snooze("no", { afterMs: 1 }),
    holdType: new HoldType("no"),
    fail: new Fail("no"),
  };
  for (const c of reports) {
    test(c.name, async (t) => {
      const warn = t.mock.method(console, "warn", () => undefined);
      const handlers: outrider.TaskHandlers = {
        T: ({ reportCost }) => {
          for (const report of c.reports) reportCost(report?.integer ? BigInt(report.integer) : report instanceof Object ? Number(Object.values(report)[0]) : report);
          const error = errors[c.outcome];
          if (error) throw error;
          return c.outcome === "result" ? "done" : undefined;
        },
      };
      const response = await taskEndpoint({ secrets: SECRET, handlers, onError: () => undefined })(taskRequest());
      const header = response.headers.get("outrider-cost");
      assert.deepEqual([response.status, header && Number(header), warn.mock.callCount()], [c.status, c.cost, c.ignored]);
      if (header !== null) assert.match(header, new RegExp(pattern));
      assert.equal((await runTask(handlers, { type: "T" })).cost, c.cost ?? undefined);
    });
  }
  test("an interrupted handler reports its cost", async () => {
    const controller = new AbortController();
    const T = ({ reportCost, signal }: outrider.TaskAttempt): void => {
      reportCost(40);
      controller.abort(new Interruption());
      signal.throwIfAborted();
    };
    const { headers } = await taskEndpoint({ secrets: SECRET, handlers: { T } })(new Request(taskRequest(), { signal: controller.signal }));
    assert.deepEqual([headers.get("outrider-refusal"), headers.get("outrider-cost")], ["interrupted", "40"]);
  });
  test("a handler that takes a Task accepts a test's own", async () => {
    const T = (task: outrider.Task): string => task.type;
    const task = { id: "1", type: "T", payload: {}, body: Buffer.alloc(0), headers: new Map(), signal: AbortSignal.abort(), uniqueKey: undefined, schemaVersion: undefined, attempt: 1 };
    assert.deepEqual(await runTask({ T }, { type: "T" }), { outcome: "complete", result: T(task) });
  });
});

describe("responses.json", () => {
  const { outcomes, refusals, probes, deadlines, attempts } = load("responses");
  for (const c of probes) {
    test(`probe: ${c.name}`, async () => {
      const handlers = Object.fromEntries(c.types.map((type: string) => [type, () => undefined]));
      assert.equal(await (await taskEndpoint({ secrets: SECRET, handlers })(probeRequest())).text(), c.body);
    });
  }
  for (const c of load("responses").schedules) {
    test(`schedules: ${c.name}`, async () => {
      const handlers: outrider.TaskHandlers = {};
      const schedules: Record<string, outrider.Schedule> = {};
      for (const { type, everyMillis: everyMs, ...rest } of c.handlers) {
        handlers[type] = () => undefined;
        if (everyMs !== undefined || Object.keys(rest).length > 0) schedules[type] = { ...rest, everyMs };
      }
      const create = () => taskEndpoint({ secrets: SECRET, handlers, schedules });
      if (c.refused) return assert.throws(create, /the option schedules\.X/);
      const request = probeRequest();
      request.headers.set("outrider-probe", "schedules");
      const response = await create()(request);
      assert.deepEqual([response.status, Object.fromEntries(response.headers)], [200, { "content-type": "application/json", "outrider-probe": "1" }]);
      assert.equal(await response.text(), JSON.stringify(c.body));
    });
  }
  test("a schedule needs a handler", () => {
    assert.throws(() => taskEndpoint<outrider.AnyTasks>({ secrets: SECRET, handlers: {}, schedules: { X: { everyMs: 1000 } } }), /has no handler/);
  });
  for (const c of load("responses").overlaps) {
    test(`overlap: ${c.name}`, async () => {
      const handlers = new EventEmitter();
      const endpoint = taskEndpoint({ secrets: SECRET, handlers: { T: ({ id }) => (handlers.emit("started"), once(handlers, `end ${id}`)) } });
      const responses = new Map<string, Promise<Response>>();
      for (const { start, end, unique, deadline, refused } of c.steps) {
        if (end) {
          handlers.emit(`end ${end}`);
          assert.equal((await responses.get(end))?.status, 204);
          continue;
        }
        const headers = { ...(unique !== undefined && { "outrider-unique": unique }), ...(deadline && { "outrider-deadline": deadline }) };
        const response = endpoint(taskRequest({ id: start, headers }));
        const refusal = response.then((r) => [r.status, r.headers.get("outrider-refusal")]);
        assert.deepEqual(await Promise.race([refusal, once(handlers, "started")]), refused ? [429, "running"] : [], start);
        if (!refused) responses.set(start, response);
      }
    });
  }
  for (const c of deadlines) {
    test(`deadline: ${c.name}`, async () => {
      const endpoint = taskEndpoint({ secrets: SECRET, handlers: { T: (task) => task.deadline?.toISOString() } });
      const response = await endpoint(taskRequest({ headers: c.header ? { "outrider-deadline": c.header } : {} }));
      assert.equal(await response.text(), c.deadline ?? "");
    });
  }
  for (const c of attempts) {
    test(`last attempt: ${c.name}`, async () => {
      const handlers: outrider.TaskHandlers = { T: (task) => JSON.stringify([task.maxAttempts, task.lastAttempt]) };
      const headers = { "outrider-attempt": String(c.attempt), ...(c.header && { "outrider-max-attempts": c.header }) };
      const response = await taskEndpoint({ secrets: SECRET, handlers })(taskRequest({ headers }));
      const result = JSON.stringify([c.maxAttempts, c.last]);
      assert.equal(await response.text(), result);
      assert.deepEqual(await runTask(handlers, { type: "T" }, c.attempt, c.maxAttempts), { outcome: "complete", result });
    });
  }
  for (const { name, handler, response: expected } of outcomes) {
    test(name, async () => {
      const { outcome, message, result, afterMillis: afterMs, ...rest } = handler;
      const delay = { afterMs, ...rest };
      const errors: Record<string, () => Error> = {
        retry: () => new Retry(message, delay),
        defer: () => new Defer(message, delay),
        snooze: () => new Snooze(message, delay),
        holdType: () => new HoldType(message, delay),
        fail: () => new Fail(message),
        exception: () => new Error(message),
      };
      const error = errors[outcome];
      for (const T of [() => error?.() ?? result, () => (error ? Promise.reject(error()) : Promise.resolve(result))]) {
        const logged: unknown[] = [];
        const response = await taskEndpoint({ secrets: SECRET, handlers: { T }, onError: (error) => logged.push(error) })(taskRequest());
        const { "content-type": contentType, ...headers } = Object.fromEntries(response.headers);
        const unexpected = outcome === "exception" || afterMs > 30 * 86_400_000;
        const prefix = unexpected ? `the handler threw an exception: ${outcome === "exception" ? "Error" : "RangeError"}: ` : "";
        assert.deepEqual({ status: response.status, headers, body: await response.text() }, { ...expected, body: prefix + expected.body });
        assert.equal(contentType, expected.body ? "text/plain; charset=utf-8" : undefined);
        assert.deepEqual(logged.map((error) => (error as Error).message), unexpected ? [expected.body] : []);
      }
    });
  }

  const requests: Record<string, () => Request> = {
    undecodable: () => taskRequest({ body: "{" }),
    unsigned: () => taskRequest({ headers: { "outrider-signature": "" } }),
    mismatch: () => taskRequest({ headers: { "webhook-id": "other" } }),
    stale: () => taskRequest({ ageSeconds: 3600 }),
    oversized: () => taskRequest({ body: "1".repeat((1 << 20) + 1) }),
    unknownType: () => taskRequest({ type: "NoSuchType" }),
    running: () => taskRequest(),
    get: () => new Request("http://localhost/"),
  };
  for (const c of refusals) {
    test(c.name, async () => {
      const send = (): Promise<Response> => endpoint(requests[c.request]?.() as Request);
      let whileRunning: Response | undefined;
      const endpoint = taskEndpoint({ secrets: SECRET, handlers: { T: async () => void (whileRunning = await send()) } });
      const first = await send();
      const response = c.request === "running" ? (whileRunning as Response) : first;
      assert.equal(response.status, c.response.status);
      for (const [name, value] of Object.entries(c.response.headers ?? {})) assert.equal(response.headers.get(name), value);
      assert.match(await response.text(), new RegExp(c.response.bodyContains, "i"));
    });
  }
});
