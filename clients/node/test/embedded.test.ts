import assert from "node:assert/strict";
import { type ChildProcess, execFile, fork } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { EventEmitter, once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { after, before, describe, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { TaskDispatcher } from "../src/dispatch.js";
import { Fail, Retry, start, type StartOptions, type Task, type TaskHandlers, withFailureHandler, withMaxAttempts } from "../src/index.js";
import { Database, missing } from "./database.js";

describe("embedded mode", { skip: missing("postgres"), timeout: 180_000 }, () => {
  const db = new Database("postgres");
  before(() => db.createEmpty());
  after(() => db.drop());
  const enqueue = (...types: string[]) => db.query(`insert into outbox_tasks (task_type) select unnest('{${types.join()}}'::text[])`);
  const states = async (prefix: string) => (await db.query(`select status from outbox_tasks where task_type like '${prefix}%' order by id`)).map((row) => row.status);

  async function until(t: TestContext, condition: () => unknown): Promise<void> {
    while (!(await condition())) await sleep(10, undefined, { signal: t.signal });
  }

  async function run(t: TestContext, options: Partial<StartOptions>) {
    const children: ChildProcess[] = [];
    const spawned = (message: unknown) => children.push((message as { process: ChildProcess }).process);
    subscribe("child_process", spawned);
    t.after(() => unsubscribe("child_process", spawned));
    const log: string[] = [];
    const keep = (line: string) => log.push(line);
    const { stop } = await start({ database: db.url, createTables: true, logger: { debug: keep, info: keep, warn: keep, error: keep }, ...options });
    t.after(stop);
    return { stop, children, log };
  }

  test("a failure handler waits for a handler that has timed out", async (t) => {
    const cancel = t.mock.method(TaskDispatcher.prototype, "cancel");
    const signaled = () => cancel.mock.calls.map(({ result }) => result);
    const gate = new EventEmitter();
    const failures: unknown[] = [];
    const Overdue = withFailureHandler(() => once(gate, "open"), ({ failure }) => failures.push([failure.errorClass, failure.mayHaveRun]));
    await run(t, { handlers: { Overdue }, timeoutMs: 3000, maxAttempts: 1, concurrency: 2 });
    await enqueue("Overdue");
    await until(t, () => signaled().length > 0);
    assert.deepEqual([signaled(), failures], [[true], []]);
    gate.emit("open");
    await until(t, () => failures.length > 0);
    assert.deepEqual(failures, [["timeout", true]]);
  });

  /** Returns the URL of a proxy that refuses connections until `open` is called. */
  async function outage(t: TestContext) {
    const url = new URL(db.url);
    const target = { host: url.hostname, port: Number(url.port) };
    const proxy = createServer((client) => {
      pipeline(client, connect(target), client, () => undefined);
    }).listen(0, "127.0.0.1");
    await once(proxy, "listening");
    const { port } = proxy.address() as AddressInfo;
    await once(proxy.close(), "close");
    t.after(() => proxy.close());
    url.host = `127.0.0.1:${port}`;
    return { url, open: () => proxy.listen(port, "127.0.0.1") };
  }

  test("with backgroundStart, tasks run once the database is back, and a later failure is an error", async (t) => {
    const { url, open } = await outage(t);
    const errors: string[] = [];
    const logger = { debug: String, info: String, warn: String, error: (line: string) => errors.push(line) };
    const options = { backgroundStart: true, handlers: { Late: () => undefined } };
    await (await run(t, { handlers: options.handlers })).stop(); // creates the tables
    await run(t, { ...options, database: url.href });
    await run(t, { ...options, database: url.href.replace(db.name, "absent"), logger });
    await enqueue("Late");
    open();
    await until(t, async () => (await states("Late")).includes("DONE"));
    await until(t, () => errors.some((line) => /absent.*restarting/s.test(line)));
  });

  test("a stop or a signal ends a child that waits for the database", async (t) => {
    const { url } = await outage(t);
    const { stop, children } = await run(t, { database: url.href, backgroundStart: true, handlers: { T: () => undefined } });
    await stop();
    assert.equal(children[0]?.exitCode, 0);

    const application = fork(join(__dirname, "waiting.js"), [url.href], { stdio: ["ignore", "ignore", "inherit", "ipc"] });
    t.after(() => application.kill());
    const [pid] = (await once(application, "message")) as [number];
    application.kill("SIGTERM");
    const began = Date.now();
    // An orphan can remain as a zombie.
    const alive = async () => new RegExp(`^ *${pid} +[^Z ]`, "m").test((await promisify(execFile)("ps", ["-Ao", "pid,stat"])).stdout);
    await until(t, async () => !(await alive()));
    assert.ok(Date.now() - began < 20_000, "the child has waited until its own limit");
  });

  test("the options and a handler set the attempts, and the options set the delays", async (t) => {
    const fails = () => new Retry("busy");
    const attempts = () => db.query("select attempts from outbox_tasks where task_type like 'Tries%' and status = 'FAILED' order by id");
    const { stop } = await run(t, { maxAttempts: 2, retryDelayMs: 10, handlers: { Tries: fails, TriesMore: withMaxAttempts(3, fails) } });
    await enqueue("Tries", "TriesMore");
    await until(t, async () => (await attempts()).length === 2);
    assert.deepEqual(await attempts(), [{ attempts: 2 }, { attempts: 3 }]);
    await stop();

    await run(t, { backoff: { baseMs: 7200_000, capMs: 7200_000 }, handlers: { BacksOff: fails } });
    await enqueue("BacksOff");
    await until(t, async () => (await db.query("select from outbox_tasks where task_type = 'BacksOff' and available_at > now() + '110 minutes'")).length);
  });

  test("a stop finishes the running task, and begins no other", async (t) => {
    const steps = new EventEmitter();
    const { stop } = await run(t, { concurrency: 1, handlers: { Drain: () => (steps.emit("started"), once(steps, "end")) } });
    await Promise.all([once(steps, "started"), enqueue("Drain", "Drain")]);
    const stopped = stop();
    steps.emit("end");
    await stopped;
    assert.deepEqual(await states("Drain"), ["DONE", "PENDING"]);
  });

  test("prefetch adds no handlers", async (t) => {
    let running = 0;
    const simultaneous: number[] = [];
    const Ahead = async (): Promise<void> => {
      simultaneous.push(++running);
      await sleep(5);
      running--;
    };
    await run(t, { concurrency: 1, prefetch: 4, handlers: { Ahead } });
    await enqueue(...Array<string>(20).fill("Ahead"));
    await until(t, async () => (await states("Ahead")).every((state) => state === "DONE"));
    assert.deepEqual(simultaneous, Array<number>(20).fill(1));
  });

  test("the limits reach the child, and a reported cost delays its type", async (t) => {
    const directory = mkdtempSync(join(tmpdir(), "outrider-"));
    t.after(() => {
      rmSync(directory, { recursive: true });
    });
    const config = join(directory, "outrider.yaml");
    writeFileSync(config, "workers: [{name: tasks, types: [{name: CostFree, group_rate: 1/h, cost: {estimate: 0}}]}]");
    let running = 0;
    const simultaneous: number[] = [];
    const handlers: TaskHandlers = {
      CostPaid: (task) => {
        task.reportCost(10n ** 9n);
        task.reportCost(undefined);
      },
      CostFree: async () => {
        simultaneous.push(++running);
        await sleep(10);
        running--;
      },
    };
    const { stop, log } = await run(t, { handlers, config, concurrency: 4, sharedConcurrency: 1, cost: { rate: "60000/m", estimate: 0.5 } });
    await enqueue("CostPaid");
    await until(t, async () => (await db.query("select from outbox_task_rates where next_at / 1e6 - extract(epoch from now()) between 1800 and 3601")).length);
    await enqueue("CostPaid", ...Array<string>(4).fill("CostFree"));
    await db.query("insert into outbox_tasks (task_type, group_key) values ('CostFree', 'g'), ('CostFree', 'g')");
    await until(t, () => simultaneous.length >= 5);
    await stop();
    assert.deepEqual(await states("CostPaid"), ["DONE", "PENDING"]);
    assert.deepEqual(simultaneous, Array<number>(5).fill(1));
    assert.match(log.join("\n"), /cost of task .* is ignored.*: undefined/);
  });

  test("an interruption uses no attempt, and keeps an outcome that the handler chose", async (t) => {
    const attempts: number[] = [];
    const onAbort = (result: (cause: unknown) => unknown) => async ({ signal, attempt }: Task) => {
      attempts.push(attempt);
      await once(signal, "abort");
      return result(signal.reason);
    };
    const handlers = {
      CutThrows: onAbort(() => new Error("aborted")),
      CutWraps: onAbort((cause) => new Retry("aborted", { cause, afterMs: 3600_000 })),
      CutFails: onAbort(() => new Fail("no")),
      CutReturns: onAbort(() => undefined),
    };
    const options = { handlers, concurrency: 4, shutdownWaitMs: 0 };
    const { stop } = await run(t, options);
    await enqueue(...Object.keys(handlers));
    await until(t, () => attempts.length === 4);
    await stop();
    assert.deepEqual(await states("Cut"), ["PENDING", "PENDING", "FAILED", "DONE"]);
    await run(t, options);
    await until(t, () => attempts.length === 6);
    assert.deepEqual(attempts.slice(4), [1, 1]);
  });

  test("a dead child is restarted, unless a stop has begun", async (t) => {
    const { stop, children, log } = await run(t, { handlers: { Again: () => undefined } });
    const deaths = () => log.filter((line) => /has ended \(SIGKILL\).*restarting/s.test(line)).length;
    children[0]?.kill("SIGKILL");
    await until(t, () => deaths() === 1);
    await enqueue("Again");
    await until(t, async () => (await states("Again")).includes("DONE"));
    children[1]?.kill("SIGKILL");
    await until(t, () => deaths() === 2);
    await stop();
    assert.equal(children.length, 2);
  });

  test("a schedule runs, and the log has the handler's exception and a working launcher", async (t) => {
    const { log } = await run(t, { handlers: { Tick: () => new Error("no disk") }, schedules: { Tick: { everyMs: 1000 } } });
    await until(t, () => log.some((line) => line.includes("a task has failed: Error: no disk")));
    const [launcher] = /\/[^\s"]*outriderctl-[\w-]+/.exec(log.join("\n")) ?? assert.fail(log.join("\n"));
    assert.match((await promisify(execFile)(launcher, ["list"])).stdout, /Tick/);
  });

  test("each worker of a cluster runs its own tasks, and its child ends after SIGKILL", async (t) => {
    const application = fork(join(__dirname, "cluster.js"), [db.url], { stdio: ["ignore", "ignore", "inherit", "ipc"] });
    t.after(() => application.kill());
    await once(application, "message");
    await enqueue("Cluster1", "Cluster2");
    await until(t, async () => (await states("Cluster")).join() === "DONE,DONE");
    application.send("kill");
    await until(t, async () => (await db.query("select from pg_stat_activity where datname = current_database()")).length === 1);
  });

  test("the tasks of a separate schema run, and a start without the option names that schema", async (t) => {
    const separate = new Database("postgres");
    await separate.create("--schema", "jobs");
    const options = { database: separate.url, handlers: { T: () => undefined } };
    try {
      await assert.rejects(run(t, { ...options, createTables: false }), /schema public lacks.* in jobs\nhint: set the option schema/);
      const { stop } = await run(t, { ...options, schema: "jobs" });
      await separate.query("insert into jobs.outbox_tasks (task_type) values ('T')");
      await until(t, async () => (await separate.query("select from jobs.outbox_tasks where status = 'DONE'")).length === 1);
      await stop();
      assert.deepEqual(await separate.query("select from pg_tables where schemaname = 'public'"), []);
    } finally {
      await separate.drop();
    }
  });

  test("a wrong setting fails the start with its cause", async (t) => {
    for (const [options, cause] of [
      [{ database: undefined }, /database must be a URL/],
      [{ database: db.url.replace(db.name, "absent") }, /absent/],
      [{ database: new URL(db.url) as never }, /database must be a URL in a string/],
      [{ backgroundStart: "true" as never }, /option backgroundStart/],
      [{ maxAttempts: 0 }, /option maxAttempts/],
      [{ retryDelayMs: -1 }, /option retryDelayMs/],
      [{ backoff: 1000 as never }, /option backoff must be an object/],
      [{ backoff: { baseMs: 1000, cap: 5000 } as never }, /option backoff must be an object/],
      [{ backoff: { baseMs: NaN } }, /option backoff\.baseMs/],
      [{ timeout: 5 }, /timeout is unknown/],
      [{ timeoutMs: NaN }, /option timeoutMs/],
      [{ concurrency: -1 }, /option concurrency/],
      [{ prefetch: -1 }, /option prefetch/],
      [{ sharedConcurrency: -1 }, /option sharedConcurrency/],
      [{ cost: 1500 as never }, /option cost must be an object/],
      [{ cost: { rate: "10/s" } as never }, /option cost.*estimate/s],
      [{ cost: { rate: "10/s", estimate: NaN } }, /option cost\.estimate/],
      [{ schema: "" }, /option schema/],
      [{ schema: "x".repeat(64) }, /option schema/],
      [{ config: "absent.yaml" }, /config cannot be read: ENOENT/],
      [{ schedules: { T: { cron: "often" } } }, /handler for T/],
      [{ handlers: {} }, /nothing to run/],
    ] as const) {
      await assert.rejects(run(t, { handlers: { T: () => undefined }, ...options }), cause);
    }
  });
});
