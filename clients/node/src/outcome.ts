import { causes, messageOf } from "./errors.js";

/** Thrown or returned by a handler: try again, and count this attempt. Any other exception has the same effect. */
export class Retry extends Error {
  override name = "Retry";
  readonly afterMs: number | undefined;

  /** @param options `afterMs` is the minimum wait; the worker's `retry_delay` applies if it is longer */
  constructor(message: string, options: ErrorOptions & { afterMs?: number } = {}) {
    super(message, options);
    this.afterMs = options.afterMs;
  }
}

/** Thrown or returned by a handler: try again after `afterMs` (at most one hour), without counting this attempt. */
export class Defer extends Error {
  override name = "Defer";
  readonly afterMs: number;

  constructor(message: string, options: ErrorOptions & { afterMs: number }) {
    super(message, options);
    this.afterMs = options.afterMs;
  }
}

/** Thrown or returned by a handler: mark the task or event FAILED, without further attempts. */
export class Fail extends Error {
  override name = "Fail";
}

const MAX_RESULT = 1000;

/** Returns a response whose body Outrider stores as the error message. */
export function textResponse(status: number, message: string, headers: Record<string, string> = {}): Response {
  return new Response(message, { status, headers: { "content-type": "text/plain; charset=utf-8", ...headers } });
}

/** Returns the response for a handler's return value. A string is the task's result. */
export function completion(result: unknown): Response {
  const bytes = Buffer.from(typeof result === "string" ? result.replace(/^ +/, "").slice(0, MAX_RESULT + 1) : "");
  const value = bytes
    .toString("latin1")
    .replace(/[^ -~]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`)
    .slice(0, MAX_RESULT)
    .trimEnd();
  return new Response(null, { status: 204, headers: value ? { "outrider-result": value } : {} });
}

export function isOutcome(error: unknown): error is Retry | Defer | Fail {
  return error instanceof Retry || error instanceof Defer || error instanceof Fail;
}

/** Returns the response for a handler's exception. */
export function failure(error: unknown): Response {
  // Messages such as "fetch failed" are of little use without their causes.
  const message = causes(error)
    .map(messageOf)
    .reduce((text, cause) => (text.includes(cause) ? text : `${text}: ${cause}`));
  if (error instanceof Fail) return textResponse(422, message);
  if (error instanceof Defer) return textResponse(429, message, retryAfter(error.afterMs));
  return textResponse(500, message, error instanceof Retry && error.afterMs !== undefined ? retryAfter(error.afterMs) : {});
}

function retryAfter(millis: number): Record<string, string> {
  const seconds = Math.min(Math.ceil(millis / 1000), 2 ** 31 - 1);
  return { "retry-after": String(seconds >= 1 ? seconds : 1) };
}
