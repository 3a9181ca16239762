import { AssertionError } from "node:assert";
import { inspect, isDeepStrictEqual } from "node:util";
import type { TaskFailure } from "../failure.js";
import { decodePayload } from "../payload.js";
import type { Content, EventRow, TaskRow } from "../row.js";

export interface StoredMessage {
  id: string;
  type: string;
  /** Decoded as for a handler. A payload that does not match its content type is a Buffer. */
  payload: unknown;
  body: Buffer;
  contentType: string;
  /** Includes `schema_version` and `traceparent`. */
  headers: Record<string, string>;
  /** Set if the message has a time or a delay. For a delay it is approximate. */
  availableAt: Date | undefined;
}

export interface StoredEvent extends StoredMessage {
  aggregateType: string;
  aggregateId: string;
  /** The ordering key in force. It is undefined for an unordered event. */
  key: string | undefined;
}

export interface StoredTask extends StoredMessage {
  uniqueKey: string | undefined;
  once: boolean;
  /** Absent if the task has none. */
  group?: string;
  /** Absent if it is 0. */
  priority?: number;
  /** Absent outside a batch. */
  batch?: string;
  /** Absent if the task has none. */
  memberKey?: string;
  /** Set only by `failureTask`. */
  failure?: TaskFailure;
}

/** The properties to compare. Plain objects, such as a JSON payload, may have more properties than expected. */
export type Expected<Message> = Partial<Message>;

function storedMessage({ id, type, payload, contentType, headers, delayMicros, availableAt }: Content): StoredMessage {
  const body = Buffer.from(payload ?? []);
  return {
    id,
    type,
    payload: decodeOrKeep(body, contentType),
    body,
    contentType,
    headers: JSON.parse(headers ?? "{}") as Record<string, string>,
    availableAt: delayMicros > 0 ? new Date(Date.now() + delayMicros / 1000) : (availableAt ?? undefined),
  };
}

function decodeOrKeep(body: Buffer, contentType: string): unknown {
  try {
    return decodePayload(body, contentType);
  } catch {
    return body;
  }
}

export function storedEvent({ content, aggregateType, aggregateId, key }: EventRow): StoredEvent {
  return { ...storedMessage(content), aggregateType, aggregateId, key: key === "" ? undefined : (key ?? aggregateId) };
}

export function storedTask({ content, uniqueKey, once, group, priority, batch, memberKey }: TaskRow): StoredTask {
  const optional = { ...(group !== "" && { group }), ...(priority !== 0 && { priority }), ...(batch && { batch }), ...(memberKey && { memberKey }) };
  return { ...storedMessage(content), uniqueKey: uniqueKey ?? undefined, once, ...optional };
}

/** Returns the only message that matches, or throws an AssertionError that lists all messages. */
export function assertOne<Message extends StoredMessage>(kind: string, messages: readonly Message[], expected: Expected<Message>): Message {
  const found = messages.filter((message) => matches(message, expected));
  if (found[0] && found.length === 1) return found[0];
  const show = (value: unknown): string => inspect(value, { depth: 6 });
  throw new AssertionError({ message: `expected one ${kind} that matches ${show(expected)}, but found ${found.length} in ${show(messages)}` });
}

function matches(actual: unknown, expected: unknown): boolean {
  if (Array.isArray(expected)) {
    return Array.isArray(actual) && actual.length === expected.length && expected.every((item, i) => matches(actual[i], item));
  }
  if (!isRecord(expected)) return isDeepStrictEqual(actual, expected);
  return isRecord(actual) && Object.entries(expected).every(([name, value]) => matches(actual[name], value));
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === "[object Object]";
}
