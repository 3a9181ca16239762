import { causes, messageOf } from "./errors.js";

const MAX_DELAY_MS = 30 * 24 * 60 * 60 * 1000;

function checkDelay(millis: number | undefined): void {
  if (millis !== undefined && millis > MAX_DELAY_MS) throw new RangeError("the delay exceeds the limit of 30 days");
}

/** Thrown or returned by a handler: try again, and count this attempt. Any other exception has the same effect. */
export class Retry extends Error {
  override name = "Retry";
  readonly afterMs: number | undefined;

  /** @param options `afterMs` is the minimum wait, at most 30 days; the worker's `retry_delay` applies if it is longer */
  constructor(message: string, options: ErrorOptions & { afterMs?: number } = {}) {
    super(message, options);
    checkDelay(options.afterMs);
    this.afterMs = options.afterMs;
  }
}

/** Thrown or returned by a handler: try again after `afterMs` (at most 30 days), without counting this attempt. */
export class Defer extends Error {
  override name = "Defer";
  readonly afterMs: number;

  constructor(message: string, options: ErrorOptions & { afterMs: number }) {
    super(message, options);
    checkDelay(options.afterMs);
    this.afterMs = options.afterMs;
  }
}

/** Thrown or returned by a handler: mark the task or event FAILED, without further attempts. */
export class Fail extends Error {
  override name = "Fail";
}

const MAX_RESULT_BYTES = 1 << 20; // the worker refuses a longer response

/** Returns a response whose body Outrider stores as the error message or the result. */
export function textResponse(status: number, message: string, headers: Record<string, string> = {}): Response {
  return new Response(message, { status, headers: { "content-type": "text/plain; charset=utf-8", ...headers } });
}

/** Returns the response for a handler's return value. A string is the task's result. */
export function completion(result: unknown): Response {
  if (typeof result !== "string" || result === "") return new Response(null, { status: 204 });
  const { read } = new TextEncoder().encodeInto(result, new Uint8Array(Math.min(3 * result.length, MAX_RESULT_BYTES)));
  return textResponse(200, result.slice(0, read), { "outrider-result-in": "body" });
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
  const seconds = String(millis > 1000 ? Math.ceil(millis / 1000) : 1);
  return { "retry-after": seconds, "outrider-delay": seconds };
}
