import { causes, messageOf } from "./errors.js";
import type { Reply } from "./exchange.js";

const MAX_DELAY_MS = 30 * 24 * 60 * 60 * 1000;
const HEADER_VALUE = /^[!-~]([ -~]{0,62}[!-~])?$/;

interface Delay {
  /** At most 30 days. */
  afterMs?: number;
  /**
   * An API's `Retry-After` header, which replaces `afterMs`. The worker reads seconds or a date, up to an hour.
   * It is ignored unless it has 1 to 64 printable ASCII characters.
   */
  retryAfter?: string | null | undefined;
}

/** Distinguishes an absent `Defer.afterMs`, whose type is number, from 0, which means one second. */
const withoutAfterMs = new WeakSet<Error>();

/** The holds whose cause can also be their own task. */
export const ambiguousHolds = new WeakSet<Error>();

function checkDelay(millis: number | undefined): void {
  if (millis !== undefined && millis > MAX_DELAY_MS) throw new RangeError("the delay exceeds the limit of 30 days");
}

/** Thrown or returned by a handler: try again, and count this attempt. Any other exception has the same effect. */
export class Retry extends Error {
  override name = "Retry";
  readonly afterMs: number | undefined;
  readonly retryAfter?: Delay["retryAfter"];

  /** @param options the minimum wait; the worker's `retry_delay` applies if it is longer */
  constructor(message: string, options: ErrorOptions & Delay = {}) {
    super(message, options);
    checkDelay(options.afterMs);
    this.afterMs = options.afterMs;
    this.retryAfter = options.retryAfter;
  }
}

/**
 * Thrown or returned by a handler: this customer is limited. The task runs again after the delay, normally without using an attempt.
 * Its group waits too, for up to an hour. Without groups, the whole type waits once three tasks in a row are deferred.
 */
export class Defer extends Error {
  override name = "Defer";
  /** 0 if there is none. */
  readonly afterMs: number;
  readonly retryAfter?: Delay["retryAfter"];

  constructor(message: string, options: ErrorOptions & Delay & ({ afterMs: number } | { retryAfter: Delay["retryAfter"] })) {
    super(message, options);
    checkDelay(options.afterMs);
    this.afterMs = options.afterMs ?? 0;
    this.retryAfter = options.retryAfter;
    if ("retryAfter" in options && options.afterMs === undefined) withoutAfterMs.add(this);
  }
}

/**
 * Thrown or returned by a handler: this task is not ready. Only this task waits, any number of times, without using an attempt.
 * For an event webhook, it is the same as `Defer`.
 */
export class Snooze extends Defer {
  override name = "Snooze";
}

/**
 * Thrown or returned by a handler: an API is limited or down. All tasks of this type wait, in all instances, for up to an hour.
 * Without a delay, the wait doubles from 1 to 30 seconds. It normally uses no attempt. For an event webhook, it is the same as `Defer`.
 */
export class HoldType extends Defer {
  override name = "HoldType";

  constructor(message: string, options: ErrorOptions & Delay = {}) {
    super(message, { retryAfter: null, ...options });
  }
}

/** Thrown or returned by a handler: mark the task or event FAILED, without further attempts. */
export class Fail extends Error {
  override name = "Fail";
}

const MAX_MESSAGE_BYTES = 1 << 20; // the worker refuses a longer one

/** Ends a result or an error of which only the start could be kept. */
export const TRUNCATED_MARK = " [truncated]";

/** Returns a reply whose message Outrider stores as the error or the result. */
export function reply(outcome: Reply["outcome"], message: string): Reply {
  return { outcome, message: fitMessage(message) };
}

export const DONE: Reply = { outcome: "done" };

/** Returns the reply for a handler's return value. A string is the task's result. */
export function completion(result: unknown): Reply {
  return typeof result !== "string" || result === "" ? DONE : reply("done", result);
}

export function fitMessage(text: string): string {
  if (Buffer.byteLength(text) <= MAX_MESSAGE_BYTES) return text;
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(MAX_MESSAGE_BYTES - TRUNCATED_MARK.length));
  return text.slice(0, read) + TRUNCATED_MARK;
}

export function isOutcome(error: unknown): error is Retry | Defer | Fail {
  return error instanceof Retry || error instanceof Defer || error instanceof Fail;
}

/** The reason of a handler's signal at the end of the shutdown wait. */
export class Interruption extends Error {
  override name = "AbortError";
  override message = "the application is shutting down";
}

export const INTERRUPTED = reply("interrupted", "the application's shutdown interrupted the task");

/** Any exception can result from an interruption, because libraries translate it. An outcome must have it as a cause. */
export function isInterrupted(error: unknown, interruption: Interruption | undefined): boolean {
  return interruption !== undefined && (!isOutcome(error) || causes(error).includes(interruption));
}

/** Returns the reply for an exception that is not an outcome. The root cause is first, because reports truncate the rest. */
export function exception(error: unknown): Reply {
  const chain = causes(error).map((cause) => (cause instanceof Error ? String(cause) : messageOf(cause)));
  return reply("threw", chain.reverse().join("; wrapped in "));
}

/** Messages such as "fetch failed" are of little use without their causes. */
export function messageWithCauses(error: unknown): string {
  return causes(error)
    .map(messageOf)
    .reduce((text, cause) => (text.includes(cause) ? text : `${text}: ${cause}`));
}

/** Returns the reply for an outcome, or for an error outside the handler. */
export function failure(error: unknown): Reply {
  const message = messageWithCauses(error);
  if (error instanceof Fail) return reply("fail", message);
  if (error instanceof Snooze) return { ...reply("snooze", message), ...delayOf(error) };
  if (error instanceof HoldType) return { ...reply("hold", message), ...delayOf(error), ...(ambiguousHolds.has(error) && { ambiguous: true }) };
  if (error instanceof Defer) return { ...reply("defer", message), ...delayOf(error) };
  return { ...reply("retry", message), ...(error instanceof Retry && delayOf(error)) };
}

function delayOf(outcome: Retry | Defer): Pick<Reply, "delay" | "retry_after"> {
  const { afterMs, retryAfter } = outcome;
  if (retryAfter && HEADER_VALUE.test(retryAfter)) return { retry_after: retryAfter };
  if (afterMs === undefined || withoutAfterMs.has(outcome)) return {};
  return { delay: afterMs > 1000 ? Math.ceil(afterMs / 1000) : 1 };
}
