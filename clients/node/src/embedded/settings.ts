import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { checkSchema, invalidOption } from "../config.js";
import type { EndpointOptions, TaskHandlers } from "../endpoint.js";
import { messageOf } from "../errors.js";
import type { AnyTasks } from "../message.js";
import type { Schedule } from "../schedule.js";

/** `console`, pino and winston have these methods. */
export type Logger = Record<"debug" | "info" | "warn" | "error", (message: string) => unknown>;

export interface StartOptions<Tasks = AnyTasks> extends Pick<EndpointOptions, "maxBodyBytes"> {
  /** The database's URL. `undefined` is refused at run time; the type allows it so that a variable of `process.env` can be passed. */
  database: string | undefined;
  /** The PostgreSQL schema or MySQL database of Outrider's tables, which must be that of the `Outbox`. Default: that of the connection. */
  schema?: string | undefined;
  /** This process claims only the tasks of these types. */
  handlers?: TaskHandlers<Tasks> | undefined;
  /** Makes the tasks of some types recur. */
  schedules?: Partial<Record<keyof Tasks, Schedule>> | undefined;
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
  cost?: { rate: number | string; estimate: number } | undefined;
  /** The time limit of an attempt. Default: one hour. */
  timeoutMs?: number | undefined;
  /** How long `stop` lets handlers run before it aborts their signals. Default: 20 seconds. */
  shutdownWaitMs?: number | undefined;
  /** How long completed tasks and delivered events are kept. Default: forever. */
  retentionMs?: number | undefined;
  /** Whether to create missing tables for tasks and events. Default: false. */
  createTables?: boolean | undefined;
  /** The path of a configuration file, for all other settings. */
  config?: string | undefined;
  /** Receives Outrider's log, and the exceptions of handlers. Default: `console`. */
  logger?: Logger | undefined;
}

/** Returns the child's first message, without `tasks`. The child checks the values, and has their defaults. */
export function runSettings(options: Omit<StartOptions, "handlers" | "schedules" | "logger" | "maxBodyBytes">): object {
  const { database, schema, to, concurrency, prefetch, rate, sharedConcurrency, cost, timeoutMs, shutdownWaitMs, retentionMs, createTables = false, config, ...rest } = options;
  const [unknown] = Object.keys(rest);
  if (unknown) throw invalidOption(unknown, "is unknown");
  if (!database || typeof database !== "string") throw invalidOption("database", "must be a URL, such as postgres://app@localhost/shop");
  if (typeof createTables !== "boolean") throw invalidOption("createTables", "must be true or false");
  if (cost !== undefined && typeof cost !== "object") throw invalidOption("cost", 'must be an object, such as { rate: "200000/m", estimate: 1500 }');
  return {
    mode: "run",
    client: "node",
    dsn: database,
    schema: checkSchema(schema),
    create_tables: createTables,
    options: {
      to,
      concurrency: concurrency?.toString(),
      prefetch: prefetch?.toString(),
      rate: rate?.toString(),
      shared_concurrency: sharedConcurrency?.toString(),
      cost: cost && Object.fromEntries(Object.entries(cost).map(([key, value]) => [key, String(value)])),
      timeout: duration(timeoutMs),
      shutdown_wait: duration(shutdownWaitMs),
      retention: duration(retentionMs),
    },
    properties: { "embedded.interrupts": "true" },
    launcher: { name: basename(process.cwd()) || "application" },
    ...(config !== undefined && { file_name: config, file_text: readConfig(config) }),
  };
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
