import type { Cancellation } from "./cancellation.js";
import { invalidOption } from "./config.js";
import { messageOf } from "./errors.js";
import type { HeaderFields, Reply } from "./exchange.js";
import type { Delivery, Handler } from "./handler.js";
import { TextHeaders } from "./header.js";
import { completion, exception, Fail, failure, INTERRUPTED, isInterrupted, isOutcome, reply } from "./outcome.js";
import { decodePayload, JSON_TYPE } from "./payload.js";
import { continueTrace } from "./trace.js";

/** A task or an event as it has arrived, by HTTP or through the channel. */
export interface Invocation {
  id: string;
  /** The names are in lower case. */
  headers: HeaderFields;
  body: Buffer;
  cancellation: Cancellation;
}

export type OnError = (error: unknown) => void;

/**
 * Decodes the payload, runs the handler in the trace of the headers, and returns the reply for its outcome.
 *
 * @param details the further properties of the handler's argument
 * @param onError receives the exceptions that are not outcomes
 */
export async function invoke<Message extends Delivery>(handler: Handler<Message>, invocation: Invocation, details: Omit<Message, keyof Delivery>, onError: OnError): Promise<Reply> {
  const { id, headers, body, cancellation } = invocation;
  try {
    let payload: unknown;
    try {
      payload = decodePayload(body, headers["content-type"] ?? JSON_TYPE);
      if (typeof handler !== "function") payload = await handler.parse(payload);
    } catch (error) {
      if (!("failure" in details)) throw new Fail(`the payload cannot be decoded: ${messageOf(error)}`);
      payload = undefined;
    }
    // Accessors that create `headers` and `signal` on demand would cost more than these objects do.
    const message = { id, payload, body, headers: new TextHeaders(headers), signal: cancellation.signal, ...details } as unknown as Message;
    const result = await continueTrace(headers, () => (typeof handler === "function" ? handler(message) : handler.run(message)));
    if (result instanceof Error) throw result;
    // Treating it as success would complete a task whose handler meant to report an error status.
    if (typeof result === "object" && result instanceof Response && !result.ok) throw new Error(`the handler returned a Response with status ${result.status}; throw Retry, Defer or Fail instead`);
    return completion(result);
  } catch (error) {
    if (isInterrupted(error, cancellation.interruption)) return INTERRUPTED;
    if (isOutcome(error)) return failure(error);
    onError(error);
    return exception(error);
  }
}

/** Returns the value of the option `maxBodyBytes`. */
export function bodyLimit(maxBodyBytes = 1 << 20): number {
  if (!(maxBodyBytes > 0)) throw invalidOption("maxBodyBytes", "must be positive");
  return maxBodyBytes;
}

export function tooLarge(limit: number): Reply {
  return reply("too_large", `the payload exceeds the application's maxBodyBytes of ${limit}`);
}
