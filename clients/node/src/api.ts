import { subscribe } from "node:diagnostics_channel";
import { inspect } from "node:util";
import { causes } from "./errors.js";
import { ambiguousHolds, Fail, HoldType, isOutcome, messageWithCauses, Retry } from "./outcome.js";
import { asBuffer } from "./payload.js";

/** The Fetch API's `Headers`, or an object whose names can have any case. */
type ResponseHeaders = Pick<Headers, "get"> | Readonly<Record<string, unknown>>;

/** These statuses report a problem with the account, a limit, or an API that the request has not reached. */
const HOLDING_STATUSES = new Set([401, 402, 403, 407, 429, 502, 503, 521, 522, 523, 525, 526, 529, 530]);
/** Some providers report a problem with the account as status 400. */
const ACCOUNT_PROBLEM = /API usage limits|credit balance is too low|API_KEY_INVALID|billing_hard_limit_reached|billing_not_active/;
/** With these words, a status that otherwise concerns the account refuses one request: Stripe's declined card, and OpenRouter's moderation. */
const REQUEST_REFUSALS: Partial<Record<number, string>> = { 402: "card_error", 403: "flagged_input" };
const UNSENT_CODE = /(^|_)CERT|^UNABLE_TO_VERIFY_LEAF_SIGNATURE$|^UND_ERR_CONNECT_TIMEOUT$|^ERR_SOCKET_CONNECTION_TIMEOUT$|^ERR_PROXY_TUNNEL$/;
const TRANSPORT_CODE = /^(E[A-Z]+$|UND_ERR_|ERR_HTTP2_|ERR_STREAM_|HPE_)/;
const MAX_CHARACTERS = 500;

/** The classes of the errors that were not recognized. */
const warned = new Set<string>();

// A reset looks the same during the TLS handshake and after the request. Only this channel of fetch distinguishes the two.
const connectErrors = new WeakSet<object>();
subscribe("undici:client:connectError", (message) => connectErrors.add(Object((message as { error?: unknown }).error) as object));

/**
 * Returns what a handler should throw for an API's unsuccessful response. A limit, an outage or a problem with the account
 * gives `HoldType`, with the API's `Retry-After`. A declined card or a flagged input gives `Fail`.
 * Any other response uses an attempt, because the call may have been paid.
 */
export function apiOutcome(status: number, headers: ResponseHeaders, body: string): Error;
/**
 * Returns what a handler should throw for the error of an HTTP client or an SDK. An error that has a response is classified by it.
 * Any other gives `HoldType` if the request was certainly not sent, and otherwise uses an attempt.
 */
export function apiOutcome(error: unknown): Error;
export function apiOutcome(statusOrError: unknown, headers?: ResponseHeaders, body?: string): Error {
  return typeof statusOrError === "number" ? ofResponse(statusOrError, headers, body) : ofError(statusOrError);
}

function ofResponse(status: number, headers: unknown, body: unknown): Error {
  const text = textOf(body);
  const message = `the API answered ${status}${text && `: ${excerpt(text)}`}`;
  const refusal = REQUEST_REFUSALS[status];
  if (refusal && text.includes(refusal)) return new Fail(message);
  const ofAccount = ACCOUNT_PROBLEM.test(text);
  if (!HOLDING_STATUSES.has(status) && !(status === 400 && ofAccount)) return new Retry(message);
  const hold = new HoldType(message, { retryAfter: retryAfterOf(headers) });
  // GitHub reports its rate limit with 403.
  if (refusal && !ofAccount && !text.includes("rate limit")) ambiguousHolds.add(hold);
  return hold;
}

/** The result has no `cause`, because a client's error can contain the URL and the credentials, and causes are logged and stored. */
function ofError(error: unknown): Error {
  if (isOutcome(error)) return error;
  // Stripe's error has its cause in `detail`.
  const chain = causes(error).flatMap((cause) => [cause, ...causes(membersOf(cause)["detail"])]).map(membersOf);
  for (const cause of chain) {
    // Octokit gives an error without a response the status 500.
    if (cause["name"] === "HttpError" && cause["request"] && !cause["response"]) continue;
    // Axios, Got, Ky and Octokit have a member `response`, and AWS has `$response`. Other SDKs copy its parts to the error.
    const response = membersOf(cause["response"] ?? cause["$response"] ?? cause);
    const status = [response["status"], response["statusCode"]].find((value) => typeof value === "number");
    if (!status || status < 300) continue;
    const body = response["data"] ?? response["responseBody"] ?? response["error"] ?? (response instanceof Response ? cause["data"] : response["body"]);
    return ofResponse(status, response["headers"] ?? response["responseHeaders"], textOf(body) || messageInPlaceOfBody(cause));
  }
  const reason = excerpt(messageWithCauses(error));
  if (!chain.some((cause) => isUnsent(cause) || isTransportError(cause))) warnOnce(error);
  // Unlike Retry, a plain error counts as an interruption if the shutdown has aborted the handler's signal.
  return chain.some(isUnsent) ? new HoldType(`the API is unreachable: ${reason}`) : new Error(`the API call failed: ${reason}`);
}

/** Stripe's error has the type of the API's error in `rawType`. Its `raw` can contain a client secret. */
function messageInPlaceOfBody({ rawType, message }: Record<string, unknown>): unknown {
  return typeof rawType === "string" ? `${rawType}: ${String(message)}` : message;
}

/** Such an error has no response, but can occur after the request was sent. */
function isTransportError({ code, name, message }: Record<string, unknown>): boolean {
  return TRANSPORT_CODE.test(String(code)) || /abort|timeout|timed out/i.test(`${String(name)} ${String(message)}`);
}

function warnOnce(error: unknown): void {
  const errorClass = String(membersOf(membersOf(error)["constructor"])["name"]);
  if (warned.has(errorClass)) return;
  warned.add(errorClass);
  console.warn(`outrider: apiOutcome does not recognize ${errorClass}, so it uses an attempt even for a limit or an outage; if the error has a response, pass its status, headers and body instead`);
}

function isUnsent(error: Record<string, unknown>): boolean {
  const { errors, syscall, code, message } = error;
  if (connectErrors.has(error)) return true;
  // A host with several addresses has one error for each.
  if (Array.isArray(errors) && errors.length > 0) return errors.map(membersOf).every(isUnsent);
  if (syscall === "connect" || syscall === "getaddrinfo") return true;
  return UNSENT_CODE.test(String(code)) || String(message).includes("before secure TLS connection was established");
}

function retryAfterOf(headers: unknown): string | undefined {
  const fields = membersOf(headers);
  const value = typeof fields["get"] === "function" ? (headers as Headers).get("retry-after") : Object.entries(fields).find(([name]) => name.toLowerCase() === "retry-after")?.[1];
  return [value].flat().find((item) => typeof item === "string");
}

/** A client can have parsed the body. A stream is left out, because it refers to the request. */
function textOf(body: unknown): string {
  if (typeof body === "string") return body;
  const isParsed = Array.isArray(body) || (typeof body === "object" && body !== null && Object.getPrototypeOf(body) === Object.prototype);
  return isParsed ? inspect(body, { depth: 8, compact: true, breakLength: Infinity }) : (asBuffer(body)?.toString() ?? "");
}

/** Returns the start of a text, without the queries of URLs, which can contain a key. */
function excerpt(text: string): string {
  const start = Array.from(text.slice(0, 2 * MAX_CHARACTERS)).slice(0, MAX_CHARACTERS).join("");
  return start.replace(/(?<=\/[^\s"<>]*)\?[^\s"<>]+/g, "");
}

function membersOf(value: unknown): Record<string, unknown> {
  return Object(value) as Record<string, unknown>;
}
