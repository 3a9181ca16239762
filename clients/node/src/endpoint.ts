import { unescape } from "node:querystring";
import { invalidOption } from "./config.js";
import { CostMeter } from "./cost.js";
import { messageOf, SignatureError } from "./errors.js";
import { type Incoming, type IncomingHeaders, type Reply, type Serve, toResponse } from "./exchange.js";
import { FAILURE_SUFFIX, parseFailure, type TaskFailure } from "./failure.js";
import { isHeaderValue, TextHeaders } from "./header.js";
import type { AnyTasks } from "./message.js";
import { completion, exception, Fail, failure, INTERRUPTED, isInterrupted, isOutcome, textResponse } from "./outcome.js";
import { decodePayload, JSON_TYPE, type Received } from "./payload.js";
import { characters } from "./row.js";
import { RunningTasks } from "./running.js";
import { describeSchedules, type Schedule } from "./schedule.js";
import { CANCEL, PROBE, type Scheme, type Secrets, TASK, textHeader, Verifier, WEBHOOK } from "./signature.js";
import { continueTrace } from "./trace.js";

/** A handler of the Fetch API, as used by Next.js and Hono. `toExpress` adapts it to Express and node:http. */
export type FetchHandler = (request: Request) => Promise<Response>;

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

export interface EndpointOptions {
  /** The secrets that Outrider signs with. List several during a rotation. */
  secrets: Secrets;
  /** A larger body is refused with status 413. Default: 1 MiB. */
  maxBodyBytes?: number | undefined;
  /** Receives exceptions other than `Retry`, `Snooze`, `Defer`, `HoldType` and `Fail`. Default: `console.error`. */
  onError?: ((error: unknown) => void) | undefined;
}

/**
 * Returns the endpoint of an Outrider worker. It verifies each request and calls the handler of its type.
 * A task without a handler gets status 503, and waits. Throws if a secret is missing or invalid.
 * Route POST and OPTIONS requests to it; the latter are probes and cancellations.
 * `schedules` makes the tasks of some types recur.
 */
export function taskEndpoint<Tasks = AnyTasks>(
  options: EndpointOptions & { handlers: TaskHandlers<Tasks>; schedules?: Partial<Record<keyof Tasks, Schedule>> | undefined },
): FetchHandler {
  const serve = serveTasks(options);
  for (const [type, route] of routesOf(options.handlers as TaskHandlers)) {
    if (route.maxAttempts) console.warn(`outrider: withMaxAttempts has no effect on ${type} in taskEndpoint; set types[].max_attempts in the worker's configuration`);
  }
  return toFetch(serve);
}

function toFetch(serve: Serve): FetchHandler {
  return async (request) => toResponse(await serve(request));
}

/** `taskEndpoint` without the Fetch API. */
export function serveTasks<Tasks>(options: Parameters<typeof taskEndpoint<Tasks>>[0], warn: (message: string) => unknown = console.warn): Serve {
  const routes = routesOf(options.handlers as TaskHandlers);
  const schedules = JSON.stringify({ schedules: describeSchedules(options.schedules ?? {}, new Map(Object.entries(options.handlers))) });
  const running = new RunningTasks();
  const dispatch = async (request: Incoming, body: Buffer, meter: CostMeter): Promise<Reply> => {
    const { headers } = request;
    const type = textHeader(headers, "outrider-type");
    const route = routes.get(type);
    if (!route) return textResponse(503, `this endpoint has no handler for the task type ${type}`);
    const failed = route.failureOf && parseFailure(textHeader(headers, "outrider-failure"));
    if (route.failureOf && !failed) return textResponse(422, `${type} is a failure task, but the request has no valid header Outrider-Failure`);
    const batch = unescape(textHeader(headers, "outrider-batch")) || undefined;
    const uniqueKey = unescape(textHeader(headers, "outrider-aggregate-id-encoded")) || textHeader(headers, "outrider-aggregate-id") || undefined;
    const schemaVersion = textHeader(headers, "outrider-schema-version") || undefined;
    const millis = textHeader(headers, "outrider-deadline");
    const deadline = /^\d{1,14}$/.test(millis) ? new Date(Number(millis)) : undefined;
    const id = textHeader(headers, "webhook-id");
    const controller = running.start(id, textHeader(headers, "outrider-unique"), deadline);
    if (!controller) return textResponse(429, "an earlier attempt of this task, or a task with its unique key, is still running", { "outrider-refusal": "running" });
    const disconnect = (): void => {
      controller.abort(request.signal.reason);
    };
    if (request.signal.aborted) disconnect();
    request.signal.addEventListener("abort", disconnect);
    try {
      const attempt = Number(headers.get("outrider-attempt")) || 1;
      const limit = textHeader(headers, "outrider-max-attempts");
      const maxAttempts = (/^\d{1,9}$/.test(limit) && Number(limit)) || undefined;
      const lastAttempt = maxAttempts !== undefined && attempt >= maxAttempts;
      const reportCost = (cost: unknown): void => {
        meter.add(id, cost);
      };
      const details = { type, uniqueKey, schemaVersion, batch, deadline, attempt, maxAttempts, lastAttempt, reportCost, ...(failed && { failure: failed }) };
      return await run(route.handler, { headers, signal: controller.signal }, body, details);
    } finally {
      request.signal.removeEventListener("abort", disconnect);
      running.end(id);
    }
  };
  const serveTask = endpoint(TASK, options, dispatch);
  const probes = new Verifier(PROBE, options.secrets);
  const cancels = new Verifier(CANCEL, options.secrets);
  return async (request) => {
    const { method, headers } = request;
    if (method !== "OPTIONS") {
      const meter = new CostMeter(warn);
      const reply = await serveTask(request, meter);
      return meter.annotate(reply);
    }
    if (headers.get("outrider-cancel") === "1") return unauthorized(cancels, headers, {}) ?? cancel(running.controller(textHeader(headers, "webhook-id")));
    return unauthorized(probes, headers, RECOGNIZED) ?? answerProbe(headers, [...routes.keys()], schedules);
  };
}

const RECOGNIZED = { "outrider-probe": "1" };

/** Returns the refusal of an OPTIONS request that is not correctly signed. */
function unauthorized(verifier: Verifier, headers: IncomingHeaders, responseHeaders: Record<string, string>): Reply | undefined {
  try {
    verifier.checkHeaders(headers);
    verifier.checkSignature(headers, new Uint8Array());
    return undefined;
  } catch (error) {
    return textResponse(401, messageOf(error), responseHeaders);
  }
}

function answerProbe(headers: IncomingHeaders, types: string[], schedules: string): Reply {
  if (headers.get("outrider-probe") === "schedules") return textResponse(200, schedules, { ...RECOGNIZED, "content-type": "application/json" });
  return textResponse(200, types.map((type) => `${type}\n`).join(""), RECOGNIZED);
}

function cancel(task: AbortController | undefined): Reply {
  if (!task) return textResponse(404, "this task is not running in this process");
  task.abort(new DOMException("the task was canceled", "AbortError"));
  return { status: 204, headers: {} };
}

/** Returns the endpoint of an HTTP destination. It verifies each event webhook and calls the handler. */
export function webhookEndpoint<Payload = unknown>(options: EndpointOptions & { handler: Handler<Delivery<Received<Payload>>, Delivery<Payload>> }): FetchHandler {
  checkHandler("handler", options.handler);
  if (settingsOf(options.handler)[ON_FAILED]) throw invalidOption("handler", "cannot use withFailureHandler, which is for tasks");
  if (settingsOf(options.handler)[MAX_ATTEMPTS]) throw invalidOption("handler", "cannot use withMaxAttempts, which is for tasks; set max_attempts in the destination's configuration");
  return toFetch(endpoint(WEBHOOK, options, (request, body) => run(options.handler as Handler<Delivery>, request, body, {})));
}

function checkHandler(name: string, handler: unknown): void {
  const { parse, run } = Object(handler) as { parse?: unknown; run?: unknown };
  if (typeof handler !== "function" && (typeof parse !== "function" || typeof run !== "function")) {
    throw invalidOption(name, "must be a function, or an object with the functions parse and run");
  }
}

/** The returned function passes its `context` to `dispatch`. */
function endpoint<Context = void>(
  scheme: Scheme,
  options: EndpointOptions,
  dispatch: (request: Incoming, body: Buffer, context: Context) => Promise<Reply>,
): (request: Incoming, context: Context) => Promise<Reply> {
  const { maxBodyBytes = 1 << 20, onError = console.error } = options;
  if (!(maxBodyBytes > 0)) throw invalidOption("maxBodyBytes", "must be positive");
  const verifier = new Verifier(scheme, options.secrets);
  return async (request, context) => {
    if (request.method !== "POST") return textResponse(405, "use POST", { allow: "POST" });
    if (request.bodyUsed) return textResponse(503, "the application has already read the request body; pass the request to this endpoint first");
    let body: Buffer | undefined;
    try {
      verifier.checkHeaders(request.headers);
      body = await readBody(request, maxBodyBytes);
      if (!body) return textResponse(413, `the body exceeds this endpoint's maxBodyBytes of ${maxBodyBytes}`);
      verifier.checkSignature(request.headers, body);
    } catch (error) {
      return error instanceof SignatureError ? textResponse(401, error.message) : failure(error);
    }
    try {
      return await dispatch(request, body, context);
    } catch (error) {
      if (isInterrupted(error, request.signal)) return INTERRUPTED;
      if (isOutcome(error)) return failure(error);
      onError(error);
      return exception(error);
    }
  };
}

/** Returns undefined, and stops reading, as soon as the body is known to exceed the limit. */
async function readBody(request: Incoming, limit: number): Promise<Buffer | undefined> {
  if (Number(request.headers.get("content-length")) > limit) return undefined;
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of request.body ?? []) {
    size += chunk.length;
    if (size > limit) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

async function run<Message extends Delivery>(handler: Handler<Message>, request: Pick<Incoming, "headers" | "signal">, body: Buffer, details: Omit<Message, keyof Delivery>): Promise<Reply> {
  const { headers, signal } = request;
  let payload: unknown;
  try {
    payload = decodePayload(body, headers.get("content-type") ?? JSON_TYPE);
    if (typeof handler !== "function") payload = await handler.parse(payload);
  } catch (error) {
    if (!("failure" in details)) throw new Fail(`the payload cannot be decoded: ${messageOf(error)}`);
    payload = undefined;
  }
  const text: Delivery["headers"] = new TextHeaders(headers);
  const message = { id: textHeader(headers, "webhook-id"), payload, body, headers: text, signal, ...details } as Message;
  const result = await continueTrace(text, () => (typeof handler === "function" ? handler(message) : handler.run(message)));
  if (result instanceof Error) throw result;
  // Treating it as success would complete a task whose handler meant to report an error status.
  if (result instanceof Response && !result.ok) throw new Error(`the handler returned a Response with status ${result.status}; throw Retry, Defer or Fail instead`);
  return completion(result);
}
