import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { checkSchema, invalidOption } from "../config.js";
import type { EndpointOptions } from "../endpoint.js";
import { messageOf } from "../errors.js";
import type { TaskHandlers } from "../handler.js";
import type { AnyTasks } from "../message.js";
import type { Schedule } from "../schedule.js";
import type { AnyEvents, Listeners } from "./listeners.js";

/** `console`, pino and winston have these methods. */
export type Logger = Record<"debug" | "info" | "warn" | "error", (message: string) => unknown>;

export interface StartOptions<Tasks = AnyTasks, Events = AnyEvents> extends Pick<EndpointOptions, "maxBodyBytes" | "onError"> {
  /** The database's URL. `undefined` is refused at run time; the type allows it so that a variable of `process.env` can be passed. */
  database: string | undefined;
  /** The PostgreSQL schema or MySQL database of Outrider's tables, which must be that of the `Outbox`. Default: that of the connection. */
  schema?: string | undefined;
  /** This process claims only the tasks of these types. */
  handlers?: TaskHandlers<Tasks> | undefined;
  /** Makes the tasks of some types recur. */
  schedules?: Partial<Record<keyof Tasks, Schedule>> | undefined;
  /** Functions that receive events in this process. Each name is a destination, with its own position and order. `start` freezes these objects. */
  listeners?: Listeners<Events> | undefined;
  /** The destination of events, such as `kafka://localhost:9092/orders`. Default: none. */
  to?: string | undefined;
  /** How many tasks run at once in this process. Default: 1. */
  concurrency?: number | undefined;
  /** How many tasks this process can claim beyond `concurrency`, which speeds up short tasks. A crash also uses an attempt of each. Default: 0. */
  prefetch?: number | undefined;
  /** How many tasks all instances together begin: a number per second, or a rate such as `"100/m"`. Default: no limit. */
  rate?: number | string | undefined;
  /** How many tasks all instances together run at once. Default: no limit. */
  sharedConcurrency?: number | undefined;
  /** Limits what all instances together use, as in `{ rate: "200000/m", estimate: 1500 }`. See `reportCost`. Default: no limit. */
  cost?: { rate: string; estimate: number } | undefined;
  /** The number of attempts after which a task fails. `withMaxAttempts` sets it for one handler. Default: 5. */
  maxAttempts?: number | undefined;
  /**
   * The wait after a failed attempt, or after a deferral without a delay. Default: 30 seconds. If none of `maxAttempts`,
   * `retryDelayMs` and `backoff` is set, failed attempts in `outbox_tasks` wait 30 seconds, and 2, 8 and 30 minutes.
   */
  retryDelayMs?: number | undefined;
  /** Doubles the wait after each failed attempt, from `baseMs` (default: `retryDelayMs`) to `capMs` (default: one hour). Default: see `retryDelayMs`. */
  backoff?: { baseMs?: number | undefined; capMs?: number | undefined } | undefined;
  /** The time limit of an attempt. Default: one hour. */
  timeoutMs?: number | undefined;
  /** How long `stop` lets handlers run before it aborts their signals. Default: 20 seconds. */
  shutdownWaitMs?: number | undefined;
  /** How long completed tasks and delivered events are kept. Default: forever. */
  retentionMs?: number | undefined;
  /** Whether to create missing tables for tasks and events. Default: false. */
  createTables?: boolean | undefined;
  /** Whether `start` returns at once if the database is unreachable. Outrider then keeps trying, and logs a later failure as an error. Default: false. */
  backgroundStart?: boolean | undefined;
  /** The path of a configuration file, for all other settings. */
  config?: string | undefined;
  /** Receives Outrider's log, and without `onError` the exceptions of handlers. Default: `console`. */
  logger?: Logger | undefined;
}

/** Returns the child's first message, without the handlers and listeners. The child checks the values, and has their defaults. */
export function runSettings(options: Omit<StartOptions, "handlers" | "listeners" | "schedules" | "logger" | "maxBodyBytes" | "onError">): object {
  const {
    database, schema, to, concurrency, prefetch, rate, sharedConcurrency, cost, maxAttempts, retryDelayMs, backoff,
    timeoutMs, shutdownWaitMs, retentionMs, createTables = false, backgroundStart = false, config, ...rest
  } = options;
  const [unknown] = Object.keys(rest);
  if (unknown) throw invalidOption(unknown, "is unknown");
  if (!database || typeof database !== "string") throw invalidOption("database", "must be a URL in a string, such as postgres://app@localhost/shop");
  if (typeof createTables !== "boolean") throw invalidOption("createTables", "must be true or false");
  if (typeof backgroundStart !== "boolean") throw invalidOption("backgroundStart", "must be true or false");
  if (cost !== undefined && typeof cost !== "object") throw invalidOption("cost", 'must be an object, such as { rate: "200000/m", estimate: 1500 }');
  return {
    mode: "run",
    client: "node",
    dsn: database,
    schema: checkSchema(schema),
    create_tables: createTables,
    background_start: backgroundStart || undefined,
    options: {
      to,
      concurrency: concurrency?.toString(),
      prefetch: prefetch?.toString(),
      rate: rate?.toString(),
      shared_concurrency: sharedConcurrency?.toString(),
      cost: cost && Object.fromEntries(Object.entries(cost).map(([key, value]) => [key, String(value)])),
      max_attempts: maxAttempts?.toString(),
      retry_delay: duration(retryDelayMs),
      backoff: backoffOption(backoff),
      timeout: duration(timeoutMs),
      shutdown_wait: duration(shutdownWaitMs),
      retention: duration(retentionMs),
    },
    launcher: { name: basename(process.cwd()) || "application" },
    ...(config !== undefined && { file_name: config, file_text: readConfig(config) }),
  };
}

function backoffOption(backoff: StartOptions["backoff"]): object | undefined {
  if (backoff === undefined) return undefined;
  const { baseMs, capMs, ...rest } = Object(backoff) as typeof backoff;
  if ((baseMs ?? capMs) === undefined || Object.keys(rest).length > 0) throw invalidOption("backoff", "must be an object such as { baseMs: 1000, capMs: 60000 }");
  return { base: duration(baseMs), cap: duration(capMs) };
}

function duration(millis: number | undefined): string | undefined {
  return millis === undefined ? undefined : `${millis}ms`;
}

function readConfig(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    throw invalidOption("config", `cannot be read: ${messageOf(error)}`);
  }
}
