import type { Cancellation } from "../cancellation.js";
import { invalidOption } from "../config.js";
import type { HeaderFields, Reply } from "../exchange.js";
import { checkEventHandler, type Delivery, type Handler } from "../handler.js";
import { invoke, type OnError } from "../invoke.js";
import { DONE, reply } from "../outcome.js";
import { JSON_TYPE, type Received } from "../payload.js";

/** The default for a type that maps event types to payload types, such as `{ OrderPlaced: { total: number } }`. */
export type AnyEvents = Record<string, unknown>;

/** What a listener's handler receives. Its `signal` is aborted at the listener's timeout, at the end of the shutdown wait, and if Outrider's process ends. */
export interface ListenerEvent<Payload = unknown> extends Delivery<Payload> {
  /** The listener's name, which is a suitable consumer name for the inbox. */
  listener: string;
  type: string;
  aggregateType: string;
  aggregateId: string;
  /** Events of one key arrive in order. It is undefined for an unordered event. */
  key: string | undefined;
  schemaVersion: string | undefined;
  /** It is undefined if an adopted table has no such column. */
  createdAt: Date | undefined;
  /** Starts at 1. */
  attempt: number;
  /** The number of attempts after which the event fails, if there is a limit. */
  maxAttempts: number | undefined;
}

/** Selects the oldest stored event, or the next one. */
type From = "earliest" | "now";

/** A destination in this process. It has either one handler for each type that it receives, or one for all types. */
export type Listener<Events = AnyEvents> = {
  /** Whether a new listener begins with the oldest stored event, or with the next one. It is required if the database already has a destination and events. */
  from?: From | undefined;
  /** Where each type begins that a release adds to an existing listener, for which `from` does not count. The key for `allTypes` is "*". */
  fromByType?: Partial<Record<keyof Events | "*", From>> | undefined;
} & (
  | { handlers: { [Type in keyof Events]?: Handler<ListenerEvent<Received<Events[Type]>>, ListenerEvent<Events[Type]>> }; allTypes?: undefined }
  | { allTypes: Handler<ListenerEvent>; handlers?: undefined }
);

/** Listeners by name. The database stores each listener's position under its name. */
export type Listeners<Events = AnyEvents> = Record<string, Listener<Events>>;

/** The members of the child's call `event`. It omits empty ones. */
export interface EventCall extends Partial<Record<"type" | "aggregate_type" | "aggregate_id" | "key" | "content_type" | "created_at" | "schema_version" | "traceparent", string>> {
  listener: string;
  id: string;
  attempt?: number;
  max_attempts?: number;
  headers?: HeaderFields;
}

interface Registration {
  from: From | undefined;
  /** An empty list of types stands for `allTypes`. */
  typeFrom: { types: string[]; from: From }[];
  handlers: ReadonlyMap<string, Handler<ListenerEvent>>;
  allTypes: Handler<ListenerEvent> | undefined;
  /** The keys whose handlers are running, and the IDs of such events without a key. */
  running: Set<string>;
}

/**
 * Runs the listeners' handlers. A handler can outlast its timeout or the child that called it.
 * Further events of its key are refused until it has ended, because they would otherwise overtake it.
 */
export class EventDispatcher {
  private readonly listeners: ReadonlyMap<string, Registration>;

  constructor(
    listeners: Listeners,
    private readonly onError: (error: unknown, listener: string) => void,
  ) {
    if (typeof listeners !== "object" || Array.isArray(listeners)) throw invalidOption("listeners", 'must be an object with a name for each listener, such as { "order-view": { handlers } }');
    this.listeners = new Map(Object.entries(listeners).map(([name, listener]) => [name, register(`listeners.${name}`, listener)]));
  }

  /** Returns the child's setting `listeners`. */
  describe(): object[] | undefined {
    if (this.listeners.size === 0) return undefined;
    return Array.from(this.listeners, ([name, { from, typeFrom, handlers }]) => ({ name, types: [...handlers.keys()], from, type_from: typeFrom }));
  }

  async run(event: EventCall, body: Buffer, cancellation: Cancellation): Promise<Reply> {
    const { listener: name, id, type = "", key } = event;
    const listener = this.listeners.get(name);
    const handler = listener?.allTypes ?? listener?.handlers.get(type);
    if (!listener || !handler) return reply("no_handler", `the listener ${name} has no handler for the event type ${type}`);
    const entry = key ? `key ${key}` : `id ${id}`;
    if (listener.running.has(entry)) return reply("running", "the listener is still running for this event, or for another one with its key");
    listener.running.add(entry);
    try {
      const onError: OnError = (error) => {
        this.onError(error, name);
      };
      const ended = await invoke(handler, { id, headers: headersOf(event), body, cancellation }, detailsOf(event), onError);
      return ended.outcome === "done" ? DONE : ended; // an event has no result
    } finally {
      listener.running.delete(entry);
    }
  }
}

function register(option: string, listener: Listener): Registration {
  const { from, fromByType = {}, handlers, allTypes, ...rest } = Object(listener) as { from?: From; fromByType?: unknown; handlers?: Record<string, Handler<ListenerEvent>>; allTypes?: Handler<ListenerEvent> };
  const byType = new Map(Object.entries(handlers ?? {}));
  if (byType.size > 0 === (allTypes !== undefined)) throw invalidOption(option, "needs either handlers with at least one event type, such as { handlers: { OrderPlaced } }, or a function in allTypes");
  const [unknown] = Object.keys(rest);
  if (unknown) throw invalidOption(`${option}.${unknown}`, "is unknown");
  if (from !== undefined) checkFrom(`${option}.from`, from);
  if (byType.has("")) throw invalidOption(`${option}.handlers`, "has an empty type; use allTypes for events without a type");
  const pattern = [...byType.keys()].find((type) => type.includes("*"));
  if (pattern) throw invalidOption(`${option}.handlers`, `has the type ${JSON.stringify(pattern)}, but types have no wildcards; list each type, or use allTypes and narrow the listener with match in the file of config`);
  for (const [type, handler] of byType) checkEventHandler(`${option}.handlers.${type}`, handler);
  if (allTypes !== undefined) checkEventHandler(`${option}.allTypes`, allTypes);
  const typeFrom = describeFromByType(`${option}.fromByType`, fromByType, allTypes ? ["*"] : [...byType.keys()]);
  return { from, typeFrom, handlers: byType, allTypes, running: new Set() };
}

function describeFromByType(option: string, fromByType: unknown, types: string[]): Registration["typeFrom"] {
  if (typeof fromByType !== "object" || fromByType === null || Symbol.iterator in fromByType) throw invalidOption(option, 'must be an object such as { OrderPaid: "earliest" }');
  return Object.entries(fromByType).map(([type, from]: [string, unknown]) => {
    if (!types.includes(type)) throw invalidOption(`${option}.${type}`, 'has no handler; use a key of handlers, or "*" with allTypes');
    checkFrom(`${option}.${type}`, from);
    return { types: type === "*" ? [] : [type], from };
  });
}

function checkFrom(option: string, from: unknown): asserts from is From {
  if (from !== "earliest" && from !== "now") throw invalidOption(option, 'must be "earliest" or "now"');
}

/** Returns the event's own headers, with the content type and the trace context, as a webhook has them. */
function headersOf({ headers = {}, content_type: contentType = JSON_TYPE, traceparent }: EventCall): HeaderFields {
  const fields = Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]));
  fields["content-type"] = contentType;
  if (traceparent) fields["traceparent"] = traceparent;
  return fields;
}

function detailsOf(event: EventCall): Omit<ListenerEvent, keyof Delivery> {
  return {
    listener: event.listener,
    type: event.type ?? "",
    aggregateType: event.aggregate_type ?? "",
    aggregateId: event.aggregate_id ?? "",
    key: event.key,
    schemaVersion: event.schema_version,
    createdAt: event.created_at ? new Date(event.created_at) : undefined,
    attempt: event.attempt ?? 1,
    maxAttempts: event.max_attempts,
  };
}
