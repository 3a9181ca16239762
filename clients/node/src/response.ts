import type { Reply } from "./exchange.js";
import { fitMessage } from "./outcome.js";

type Fields = Record<string, string>;

/** The status of each outcome, with the headers that distinguish it from a proxy's response. */
const FORMS: Record<Reply["outcome"], [status: number, headers?: Fields]> = {
  done: [200, { "outrider-result-in": "body" }],
  threw: [500],
  retry: [500],
  fail: [422],
  defer: [429],
  snooze: [429, { "outrider-wait": "task" }],
  hold: [429, { "outrider-wait": "type" }],
  running: [429, { "outrider-refusal": "running" }],
  interrupted: [503, { "outrider-refusal": "interrupted" }],
  unstarted: [503],
  no_handler: [503],
  too_large: [413],
};

/** Returns a response whose body Outrider stores as the error message or the result. */
export function textResponse(status: number, message: string, headers: Fields = {}): Response {
  return new Response(fitMessage(message), { status, headers: { "content-type": "text/plain; charset=utf-8", ...headers } });
}

/** Returns the HTTP response for an outcome. Outrider recognizes the first words of an exception's body. */
export function toResponse({ outcome, message = "", delay, retry_after: retryAfter, ambiguous, cost }: Reply): Response {
  const headers: Fields = {};
  if (retryAfter !== undefined) headers["retry-after"] = retryAfter;
  if (delay !== undefined) headers["retry-after"] = headers["outrider-delay"] = String(delay);
  if (ambiguous) headers["outrider-ambiguous"] = "1";
  if (cost !== undefined) headers["outrider-cost"] = String(cost);
  if (outcome === "done" && message === "") return new Response(null, { status: 204, headers });
  const [status, stated] = FORMS[outcome];
  return textResponse(status, outcome === "threw" ? `the handler threw an exception: ${message}` : message, { ...stated, ...headers });
}
