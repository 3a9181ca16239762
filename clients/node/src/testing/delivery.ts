import { AssertionError } from "node:assert";
import { invalidOption, type OutboxOptions } from "../config.js";
import { TaskDispatcher } from "../dispatch.js";
import { Child } from "../embedded/child.js";
import { type AnyEvents, EventDispatcher, type Listeners } from "../embedded/listeners.js";
import type { EndpointOptions } from "../endpoint.js";
import { describeHandlers, type TaskHandlers } from "../handler.js";
import { logError } from "../log.js";
import type { AnyTasks } from "../message.js";
import { assertOne, type Expected, storedEvent, type StoredEvent } from "./stored.js";

/** How long the rows of earlier tests can delay the start. */
const EARLIER_ROWS_MS = 2000;

export interface DeliveryOptions<Tasks = AnyTasks, Events = AnyEvents> extends Pick<OutboxOptions, "schema" | "payloadColumn">, Pick<EndpointOptions, "onError"> {
  /** The URL of a database that only tests use. All of its pending tasks go to `handlers`. */
  db: string | undefined;
  handlers?: TaskHandlers<Tasks> | undefined;
  /** They run as in `start`, but need no `from`. */
  listeners?: Listeners<Events> | undefined;
}

/** A running Outrider that calls the handlers and listeners, and records events instead of sending them. */
export interface TestDelivery {
  /** The events that it has delivered since the start. */
  readonly events: readonly StoredEvent[];
  /**
   * Waits for the committed tasks and events, except those scheduled for later. It skips retry delays.
   * Throws an AssertionError that names the ones that have failed, or remain after `timeoutMs` (default: 30,000).
   */
  settle(options?: { timeoutMs?: number }): Promise<void>;
  /** Returns the event that matches. Throws unless exactly one does. */
  assertEvent(expected: Expected<StoredEvent>): StoredEvent;
  stop(): Promise<void>;
}

/**
 * Starts the binary that OUTRIDER_BIN names, or else the installed one, and creates missing tables for events and tasks.
 * Run one at a time on a database, and call `stop` after the test.
 */
export async function startDelivery<Tasks = AnyTasks, Events = AnyEvents>(options: DeliveryOptions<Tasks, Events>): Promise<TestDelivery> {
  const { db, handlers = {}, listeners = {}, schema, payloadColumn, onError = logError } = { ...options } as DeliveryOptions;
  if (!db) throw invalidOption("db", "is required; pass the URL of a database that only tests use, as in startDelivery({ db: process.env.TEST_DATABASE_URL, handlers })");
  const report = (error: unknown): void => {
    onError(error);
  };
  const application = { tasks: new TaskDispatcher(handlers, report), events: new EventDispatcher(listeners, report), maxBodyBytes: Infinity };
  const events: StoredEvent[] = [];
  const reported: string[] = [];
  const child = new Child(application, (kind, text) => {
    if (kind === "sent") events.push(sentEvent(text));
    else if (kind === "remaining" || kind === "failure") reported.push(text);
    else return false;
    return true;
  });
  let stopMs = 0;
  const stop = async (): Promise<void> => {
    await child.stop(stopMs);
  };
  try {
    const types = describeHandlers(handlers);
    // Without the list, the child claims all types, so that `settle` can report a missing handler.
    const tasks = types.some((type) => type.max_attempts ?? type.failure_of) ? { handlers: types } : {};
    // A handler that is still running must not delay the end of the test.
    const properties = { "destinations.test.from": "earliest", "embedded.shutdown-wait": "0s" };
    stopMs = await child.start({ mode: "test", dsn: db, schema, create_tables: true, json_payload: payloadColumn === "json", tasks, properties });
    await child.request({ await_ms: EARLIER_ROWS_MS, begin: true });
  } catch (error) {
    await stop();
    throw error;
  }
  events.length = 0;
  reported.length = 0;
  return {
    events,
    async settle({ timeoutMs = 30_000 } = {}) {
      await child.request({ await_ms: Math.ceil(timeoutMs) });
      const problems = reported.splice(0);
      if (problems.length > 0) throw new AssertionError({ message: ["outrider: delivery is incomplete", ...problems].join("\n") });
    },
    assertEvent: (expected) => assertOne("event", events, expected),
    stop,
  };
}

/** A line of the log destination. */
interface Sent extends Record<"id" | "type" | "aggregate_type" | "aggregate_id" | "content_type" | "payload_base64", string> {
  key?: string;
  traceparent?: string;
  headers?: Record<string, string>;
}

function sentEvent(json: string): StoredEvent {
  const { id, type, key = "", traceparent, ...sent } = JSON.parse(json) as Sent;
  const [payload, headers] = [Buffer.from(sent.payload_base64, "base64"), JSON.stringify({ ...sent.headers, traceparent })];
  const content = { id, type, payload, contentType: sent.content_type, headers, delayMicros: 0, availableAt: null };
  return storedEvent({ kind: "event", content, aggregateType: sent.aggregate_type, aggregateId: sent.aggregate_id, key });
}
