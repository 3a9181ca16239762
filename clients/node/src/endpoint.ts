import { Cancellation } from "./cancellation.js";
import { TaskDispatcher } from "./dispatch.js";
import { messageOf, SignatureError } from "./errors.js";
import type { HeaderFields, Reply } from "./exchange.js";
import { checkEventHandler, type Delivery, type Handler, type TaskHandlers } from "./handler.js";
import { decodeHeaders } from "./header.js";
import { bodyLimit, invoke, tooLarge } from "./invoke.js";
import { logError } from "./log.js";
import type { AnyTasks } from "./message.js";
import { DONE, failure } from "./outcome.js";
import type { Received } from "./payload.js";
import { textResponse, toResponse } from "./response.js";
import { describeSchedules, type Schedule } from "./schedule.js";
import { CANCEL, PROBE, type Scheme, type Secrets, TASK, textHeader, Verifier, WEBHOOK } from "./signature.js";

/** A handler of the Fetch API, as used by Next.js and Hono. `toExpress` adapts it to Express and node:http. */
export type FetchHandler = (request: Request) => Promise<Response>;

export interface EndpointOptions {
  /** The secrets that Outrider signs with. List several during a rotation. */
  secrets: Secrets;
  /** A larger body is refused with status 413. Default: 1 MiB. */
  maxBodyBytes?: number | undefined;
  /** Receives exceptions other than `Retry`, `Snooze`, `Defer`, `HoldType` and `Fail`. By default, the message, stack and causes are logged, but no other properties. */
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
  const dispatcher = new TaskDispatcher(options.handlers as TaskHandlers, options.onError);
  const schedules = JSON.stringify({ schedules: describeSchedules(options.schedules ?? {}, new Map(Object.entries(options.handlers))) });
  const serveTask = endpoint(TASK, options, (headers, body, cancellation) => dispatcher.run(headers, body, cancellation));
  const probes = new Verifier(PROBE, options.secrets);
  const cancels = new Verifier(CANCEL, options.secrets);
  for (const [type, route] of dispatcher.routes) {
    if (route.maxAttempts) console.warn(`outrider: withMaxAttempts has no effect on ${type} in taskEndpoint; set types[].max_attempts in the worker's configuration`);
  }
  const cancel = (id: string): Response => (dispatcher.cancel(id) ? toResponse(DONE) : textResponse(404, "this task is not running in this process"));
  return async (request) => {
    const { method, headers } = request;
    if (method !== "OPTIONS") return serveTask(request);
    if (headers.get("outrider-cancel") === "1") return unauthorized(cancels, headers, {}) ?? cancel(textHeader(headers, "webhook-id"));
    return unauthorized(probes, headers, RECOGNIZED) ?? answerProbe(headers, dispatcher.listTypes(), schedules);
  };
}

const RECOGNIZED = { "outrider-probe": "1" };

/** Returns the refusal of an OPTIONS request that is not correctly signed. */
function unauthorized(verifier: Verifier, headers: Headers, responseHeaders: Record<string, string>): Response | undefined {
  try {
    verifier.checkHeaders(headers);
    verifier.checkSignature(headers, new Uint8Array());
    return undefined;
  } catch (error) {
    return textResponse(401, messageOf(error), responseHeaders);
  }
}

function answerProbe(headers: Headers, types: string, schedules: string): Response {
  if (headers.get("outrider-probe") === "schedules") return textResponse(200, schedules, { ...RECOGNIZED, "content-type": "application/json" });
  return textResponse(200, types, RECOGNIZED);
}

/** Returns the endpoint of an HTTP destination. It verifies each event webhook and calls the handler. */
export function webhookEndpoint<Payload = unknown>(options: EndpointOptions & { handler: Handler<Delivery<Received<Payload>>, Delivery<Payload>> }): FetchHandler {
  const { handler, onError = logError } = options;
  checkEventHandler("handler", handler);
  return endpoint(WEBHOOK, options, (headers, body, cancellation) => invoke(handler as Handler<Delivery>, { id: headers["webhook-id"] ?? "", headers, body, cancellation }, {}, onError));
}

/** Returns a function that verifies a POST request, and passes its content to `dispatch`. */
function endpoint(scheme: Scheme, options: EndpointOptions, dispatch: (headers: HeaderFields, body: Buffer, cancellation: Cancellation) => Promise<Reply>): FetchHandler {
  const limit = bodyLimit(options.maxBodyBytes);
  const verifier = new Verifier(scheme, options.secrets);
  return async (request) => {
    if (request.method !== "POST") return textResponse(405, "use POST", { allow: "POST" });
    if (request.bodyUsed) return textResponse(503, "the application has already read the request body; pass the request to this endpoint first");
    let body: Buffer | undefined;
    try {
      verifier.checkHeaders(request.headers);
      body = await readBody(request, limit);
      if (!body) return toResponse(tooLarge(limit));
      verifier.checkSignature(request.headers, body);
    } catch (error) {
      return error instanceof SignatureError ? textResponse(401, error.message) : toResponse(failure(error));
    }
    const cancellation = new Cancellation();
    const disconnect = (): void => {
      cancellation.abort(request.signal.reason);
    };
    if (request.signal.aborted) disconnect();
    request.signal.addEventListener("abort", disconnect);
    try {
      return toResponse(await dispatch(decodeHeaders(request.headers), body, cancellation));
    } finally {
      request.signal.removeEventListener("abort", disconnect);
    }
  };
}

/** Returns undefined, and stops reading, as soon as the body is known to exceed the limit. */
async function readBody(request: Request, limit: number): Promise<Buffer | undefined> {
  if (Number(request.headers.get("content-length")) > limit) return undefined;
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of (request.body ?? []) as AsyncIterable<Uint8Array>) {
    size += chunk.length;
    if (size > limit) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
