import { invalidOption } from "./config.js";
import { FAILURE_SUFFIX, type TaskFailure } from "./failure.js";
import { isHeaderValue } from "./header.js";
import type { AnyTasks } from "./message.js";
import type { Received } from "./payload.js";
import { characters } from "./row.js";

/** A verified request. The signature covers `id` and the body. */
export interface Delivery<Payload = unknown> {
  /** The same on every attempt. Use it for the inbox, and as the idempotency key of external APIs. */
  id: string;
  /** Parsed JSON, a string for `text/*`, or else a Buffer. */
  payload: Payload;
  body: Buffer;
  /** Includes custom headers and `traceparent`. Names are case-insensitive. The signature does not cover them. */
  headers: ReadonlyMap<string, string>;
  /** Aborted if Outrider stops waiting for the response, or cancels the task. Throwing then cancels it; returning completes it. */
  signal: AbortSignal;
}

/** A task to run. The signature also covers `type`. */
export interface Task<Payload = unknown> extends Delivery<Payload> {
  type: string;
  /** The task's unique key, or the `aggregate_id` of an adopted table. It is signed. */
  uniqueKey: string | undefined;
  schemaVersion: string | undefined;
  /** The name of the batch of which the task is a member. */
  batch?: string | undefined;
  /** Starts at 1. */
  attempt: number;
  /** The number of attempts after which the task fails. Workers of earlier releases send none. */
  maxAttempts?: number | undefined;
  /** Whether the task becomes FAILED if this attempt fails. It is false if `maxAttempts` is unknown. */
  lastAttempt?: boolean;
  /** When the worker stops waiting for the response, by its clock. Workers of earlier releases send none. */
  deadline?: Date | undefined;
}

/** What a task's handler receives. It is separate from `Task`, of which tests can build their own. */
export interface TaskAttempt<Payload = unknown> extends Task<Payload> {
  /**
   * Records what this attempt has used of the worker's `cost`, whatever its outcome. Several reports add up.
   * One that is not a number from 0 to 1e15 is ignored and logged.
   */
  reportCost: (cost: number | bigint | null | undefined) => void;
}

/** What a failure handler receives. `payload` is that of the failed task, or undefined if it cannot be decoded. */
export interface FailureAttempt<Payload = unknown> extends TaskAttempt<Payload | undefined> {
  failure: TaskFailure;
}

/**
 * Does the work. Returning completes it, and a returned string is stored as the task's result.
 * Throw or return `Retry`, `Snooze`, `Defer`, `HoldType` or `Fail` for another outcome.
 * In the object form, `parse` validates the payload first; if it throws, the outcome is `Fail`.
 *
 * @typeParam Parsed the message with the payload that `parse` returns
 */
export type Handler<Message extends Delivery, Parsed extends Delivery = Message> =
  | ((message: Message) => unknown)
  | { parse(payload: unknown): Parsed["payload"] | Promise<Parsed["payload"]>; run(message: Parsed): unknown };

/** One handler for each task type. A function receives the payload's JSON form, in which a Date is a string. */
export type TaskHandlers<Tasks = AnyTasks> = { [Type in keyof Tasks]: Handler<TaskAttempt<Received<Tasks[Type]>>, TaskAttempt<Tasks[Type]>> };

/** What runs the tasks of one type. */
export interface Route {
  handler: Handler<TaskAttempt>;
  maxAttempts: number | undefined;
  /** For a failure handler, the type whose failures it handles. */
  failureOf?: string;
}

/** Checks the handlers, and returns the route of each type, including those of failure tasks. */
export function routesOf(handlers: TaskHandlers): Map<string, Route> {
  const routes = new Map<string, Route>();
  for (const [type, handler] of Object.entries(handlers)) {
    if (!type || !isHeaderValue(type)) throw invalidOption("handlers", `has the type ${JSON.stringify(type)}, which a header cannot carry`);
    checkHandler(`handlers.${type}`, handler);
    const { [MAX_ATTEMPTS]: maxAttempts, [ON_FAILED]: onFailed } = settingsOf(handler);
    routes.set(type, { handler, maxAttempts });
    if (!onFailed) continue;
    const failureType = type + FAILURE_SUFFIX;
    if (Object.hasOwn(handlers, failureType)) throw invalidOption(`handlers.${failureType}`, `conflicts with the failure handler of ${type}, whose tasks have that type`);
    if (characters(failureType) > 255) throw invalidOption(`handlers.${type}`, "has a failure handler, so its type can have at most 248 characters");
    const parsing = typeof handler === "function" ? onFailed : { parse: handler.parse.bind(handler), run: onFailed };
    routes.set(failureType, { handler: parsing, maxAttempts: settingsOf(onFailed)[MAX_ATTEMPTS], failureOf: type });
  }
  return routes;
}

/** Returns the list of handlers in the settings of a child process. */
export function describeHandlers(handlers: TaskHandlers): { type: string; max_attempts: number | undefined; failure_of: string | undefined }[] {
  return Array.from(routesOf(handlers), ([type, route]) => ({ type, max_attempts: route.maxAttempts, failure_of: route.failureOf }));
}

// A bundler can create several copies of this module.
const MAX_ATTEMPTS = Symbol.for("outrider.maxAttempts");
const ON_FAILED = Symbol.for("outrider.onFailed");

/** What `withMaxAttempts` and `withFailureHandler` attach to a handler. */
interface Settings {
  [MAX_ATTEMPTS]?: number | undefined;
  [ON_FAILED]?: ((task: TaskAttempt) => unknown) | undefined;
}

/**
 * Returns a copy of a handler whose tasks fail after this number of attempts, in place of the `maxAttempts` of `start`.
 * It also applies in `startDelivery` and `runTask`. A separate worker needs `types[].max_attempts` instead.
 */
export function withMaxAttempts<Payload, Result>(maxAttempts: number, handler: (task: TaskAttempt<Payload>) => Result): typeof handler;
export function withMaxAttempts<Payload>(maxAttempts: number, handler: Extract<Handler<TaskAttempt<Payload>>, { run: unknown }>): typeof handler;
export function withMaxAttempts(maxAttempts: number, handler: Handler<TaskAttempt>): Handler<TaskAttempt> {
  if (!Number.isSafeInteger(maxAttempts) || maxAttempts < 1) throw invalidOption("maxAttempts", "of withMaxAttempts must be a positive integer");
  checkHandler("handler of withMaxAttempts", handler);
  return copyWith(handler, { [MAX_ATTEMPTS]: maxAttempts });
}

/**
 * Returns a copy of a handler with a function that runs when one of its tasks has become FAILED. The handler's `parse` applies to both.
 * The function runs as a task of the type `TYPE.failed`, with the usual outcomes, and can run twice. A separate worker needs `types[].on_failed`.
 */
export function withFailureHandler<Payload, Result>(handler: (task: TaskAttempt<Payload>) => Result, onFailed: (task: FailureAttempt<Payload>) => unknown): typeof handler;
export function withFailureHandler<Payload>(handler: Extract<Handler<TaskAttempt<Payload>>, { run: unknown }>, onFailed: (task: FailureAttempt<Payload>) => unknown): typeof handler;
export function withFailureHandler(handler: Handler<TaskAttempt>, onFailed: (task: FailureAttempt) => unknown): Handler<TaskAttempt> {
  checkHandler("handler of withFailureHandler", handler);
  if (typeof onFailed !== "function") throw invalidOption("onFailed", "of withFailureHandler must be a function");
  if (settingsOf(handler)[ON_FAILED]) throw invalidOption("handler of withFailureHandler", "already has a failure handler");
  if (settingsOf(onFailed)[ON_FAILED]) throw invalidOption("onFailed", "of withFailureHandler cannot have a failure handler itself");
  return copyWith(handler, { [ON_FAILED]: onFailed as Settings[typeof ON_FAILED] });
}

function copyWith(handler: Handler<TaskAttempt>, settings: Settings): Handler<TaskAttempt> {
  const copy = typeof handler === "function" ? handler.bind(undefined) : { parse: handler.parse.bind(handler), run: handler.run.bind(handler) };
  const { [MAX_ATTEMPTS]: maxAttempts, [ON_FAILED]: onFailed } = settingsOf(handler);
  return Object.assign(copy, { [MAX_ATTEMPTS]: maxAttempts, [ON_FAILED]: onFailed }, settings);
}

function settingsOf(handler: object): Settings {
  return handler;
}

function checkHandler(name: string, handler: unknown): void {
  const { parse, run } = Object(handler) as { parse?: unknown; run?: unknown };
  if (typeof handler !== "function" && (typeof parse !== "function" || typeof run !== "function")) {
    throw invalidOption(name, "must be a function, or an object with the functions parse and run");
  }
}

/** Checks a handler of events, to which the settings of tasks do not apply. */
export function checkEventHandler(name: string, handler: unknown): void {
  checkHandler(name, handler);
  const settings = settingsOf(handler as object);
  if (settings[ON_FAILED]) throw invalidOption(name, "cannot use withFailureHandler, which is for tasks");
  if (settings[MAX_ATTEMPTS]) throw invalidOption(name, "cannot use withMaxAttempts, which is for tasks; set max_attempts in the destination's configuration");
}
