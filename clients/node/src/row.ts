import { isDate } from "node:util/types";
import type { Config, Limits } from "./config.js";
import { messageOf, ValidationError } from "./errors.js";
import { isHeaderName, isHeaderValue } from "./header.js";
import { isId, newId } from "./id.js";
import type { Due, MessageOptions, NewEvent, NewTask } from "./message.js";
import { asBuffer, decodePayload, JSON_TYPE, parseJson, stringifyJson } from "./payload.js";
import { currentTraceparent, isTraceparent } from "./trace.js";

/** The checked values that events and tasks share. */
export interface Content {
  id: string;
  type: string;
  payload: Buffer | null;
  contentType: string;
  /** A JSON object. */
  headers: string | null;
  /** Zero means no delay. */
  delayMicros: number;
  availableAt: Date | null;
}

export interface EventRow {
  kind: "event";
  content: Content;
  aggregateType: string;
  aggregateId: string;
  /** Null means the aggregate ID, and an empty string means unordered. */
  key: string | null;
}

export interface TaskRow {
  kind: "task";
  content: Content;
  uniqueKey: string | null;
  once: boolean;
  /** An empty string means none. */
  group: string;
  priority: number;
  /** Absent outside a batch. */
  batch?: string | undefined;
  memberKey?: string | undefined;
}

export type Row = EventRow | TaskRow;

const SHARED = ["type", "payload", "id", "contentType", "headers", "schemaVersion", "traceparent", "delayMs", "availableAt"];
const PROPERTIES = {
  event: new Set(["aggregateType", "aggregateId", ...SHARED, "key", "unordered"]),
  task: new Set([...SHARED, "uniqueKey", "once", "group", "priority", "memberKey"]),
};
const RESERVED_HEADERS = ["id", "type", "aggregate_type", "aggregate_id", "content_type", "created_at", "traceparent", "sequence"];
const MAX_TASK_CHARACTERS = 255;

/** Returns why a value cannot be stored in a text column, if it cannot. */
export function textProblem(value: unknown): string | undefined {
  if (typeof value !== "string") return "is not a string";
  if (!value.isWellFormed()) return "has a lone surrogate, which UTF-8 cannot represent";
  return value.includes("\0") ? "has a NUL character" : undefined;
}

/** Counts code points, as the databases do. */
export function characters(value: string): number {
  return Array.from(value).length;
}

/** Returns why a value cannot be the name of a batch or the key of a member, if it cannot. */
export function batchTextProblem(value: string): string | undefined {
  const problem = value === "" ? "is empty" : textProblem(value);
  if (problem) return problem;
  if (characters(value) > MAX_TASK_CHARACTERS) return `has ${characters(value)} characters, at most ${MAX_TASK_CHARACTERS} are allowed`;
  // MySQL ignores trailing spaces in comparisons.
  return value.endsWith(" ") ? "ends with a space" : undefined;
}

/** Checks one event or task, and converts it to a row. Every method throws ValidationError. */
export class RowBuilder {
  constructor(
    private readonly config: Config,
    private readonly kind: Row["kind"],
    private readonly index: number,
    /** Precedes the name of a refused field. */
    private readonly prefix = "",
  ) {}

  event(event: NewEvent): EventRow {
    this.checkProperties(event);
    const aggregateType = this.required("aggregateType", event.aggregateType, "maxType");
    const aggregateId = this.required("aggregateId", this.aggregateId(event.aggregateId), "maxKey");
    const key = this.text("key", event.key ?? "", "maxKey");
    if (event.unordered && key) this.refuse("key", "cannot be combined with unordered");
    return { kind: "event", content: this.content(event), aggregateType, aggregateId, key: event.unordered ? "" : key || null };
  }

  task(task: NewTask): TaskRow {
    const row = this.anyTask(task);
    if ((task.memberKey ?? "") !== "") this.refuse("memberKey", "requires a batch; pass the task to addBatch or addToBatch as a member");
    return row;
  }

  /** Checks a member of a batch. */
  member(task: NewTask, batch: string, needsKey: boolean): TaskRow {
    const row = { ...this.anyTask(task), batch };
    const memberKey = task.memberKey ?? "";
    if (memberKey === "") return needsKey ? this.refuse("memberKey", "is required; use a key that is the same if the caller runs again") : row;
    const problem = batchTextProblem(memberKey);
    return problem ? this.refuse("memberKey", problem) : { ...row, memberKey };
  }

  /** Checks the task that follows a batch. Nothing may delay it, or drop it as a duplicate. */
  follower(task: NewTask): TaskRow {
    const row = this.task(task);
    for (const field of ["uniqueKey", "delayMs", "availableAt"] as const) {
      if (task[field]) this.refuse(field, "cannot be used for the task that follows a batch");
    }
    return row;
  }

  private anyTask(task: NewTask): TaskRow {
    this.checkProperties(task);
    const content = this.content(task);
    const uniqueKey = this.text("uniqueKey", task.uniqueKey ?? "");
    this.checkCharacters("type", content.type);
    this.checkCharacters("contentType", content.contentType);
    this.checkCharacters("uniqueKey", uniqueKey);
    this.checkHttpValue("type", content.type);
    this.checkHttpValue("contentType", content.contentType);
    if (content.payload && (typeof task.payload === "string" || asBuffer(task.payload))) this.checkDecodable(content.payload, content.contentType);
    if (task.once && !uniqueKey) this.refuse("once", "requires uniqueKey");
    const group = this.text("group", task.group ?? "");
    this.checkCharacters("group", group);
    const priority = task.priority ?? 0;
    if (!Number.isInteger(priority) || priority < -32768 || priority > 32767) this.refuse("priority", "is not an integer from -32768 to 32767");
    return { kind: "task", content, uniqueKey: uniqueKey || null, once: Boolean(task.once), group, priority };
  }

  /** Checks the task of a call that finds it by type and unique key. */
  keyedTask(task: NewTask): TaskRow {
    const row = this.task(task);
    if (row.uniqueKey === null) this.refuse("uniqueKey", "is required to find the task");
    if (row.once) this.refuse("once", "cannot be used to replace a task; use enqueueTask");
    return row;
  }

  /** Checks the arguments of moveTask. */
  movedTask(type: string, uniqueKey: string, to: Due): TaskRow {
    if (typeof to !== "object" || isDate(to)) this.refuse("availableAt", "must be given as { availableAt } or { delayMs }");
    return this.keyedTask({ ...to, type, uniqueKey });
  }

  private refuse(field: string, problem: string): never {
    throw new ValidationError(`outrider: ${this.kind} ${this.index}: ${this.prefix}${field} ${problem}`, this.prefix + field, this.index);
  }

  /** A misspelled property would otherwise lose a delay or a key without notice. */
  private checkProperties(message: unknown): void {
    if (typeof message !== "object" || message === null) this.refuse(this.kind, "is not an object");
    const known = PROPERTIES[this.kind];
    for (const name of Object.keys(message)) {
      if (!known.has(name)) this.refuse(name, `is unknown; use ${[...known].join(", ")}`);
    }
  }

  private content(message: MessageOptions & { type: string; payload?: unknown }): Content {
    const id = this.text("id", message.id ?? "");
    if (id && !isId(id)) this.refuse("id", "is not a UUID, or is the nil UUID; omit it to generate an ID");
    const type = this.required("type", message.type, "maxType");
    const contentType = this.text("contentType", message.contentType ?? "", "maxType");
    if (contentType && /\p{Cc}/u.test(contentType)) this.refuse("contentType", "has control characters");
    return {
      id: id ? id.toLowerCase() : newId(),
      type,
      payload: this.payload(message.payload),
      contentType: contentType || JSON_TYPE,
      headers: this.headers(message),
      delayMicros: this.delayMicros(message),
      availableAt: this.availableAt(message.availableAt),
    };
  }

  private aggregateId(id: NewEvent["aggregateId"]): string {
    if (typeof id === "number" && !Number.isSafeInteger(id)) this.refuse("aggregateId", "is not a safe integer; use a string or a bigint");
    return typeof id === "number" || typeof id === "bigint" ? String(id) : id;
  }

  private required(field: string, value: string | undefined, limit: keyof Limits): string {
    if (value === undefined || value === "") this.refuse(field, "is required");
    return this.text(field, value, limit);
  }

  private text(field: string, value: string, limit?: keyof Limits): string {
    if (value === "") return value;
    const problem = textProblem(value);
    if (problem) this.refuse(field, problem);
    // A UTF-16 code unit takes at most three bytes.
    if (limit && 3 * value.length > this.config[limit]) this.checkSize(field, Buffer.byteLength(value), limit);
    return value;
  }

  private checkSize(field: string, size: number, limit: keyof Limits, unit = "bytes"): void {
    const max = this.config[limit];
    if (size > max) this.refuse(field, `has ${size} ${unit}, at most ${max} are allowed; reduce it, or raise the option ${limit}`);
  }

  private checkCharacters(field: string, value: string): void {
    if (value.length > MAX_TASK_CHARACTERS && characters(value) > MAX_TASK_CHARACTERS) {
      this.refuse(field, `has ${characters(value)} characters, at most ${MAX_TASK_CHARACTERS} are allowed`);
    }
  }

  /** A worker sends a task's type and headers as HTTP headers. */
  private checkHttpValue(field: string, value: string): void {
    if (!isHeaderValue(value)) this.refuse(field, "has a control character, or a space at either end, which an HTTP header cannot carry");
  }

  private checkHttpHeader(name: string, value: string): void {
    const field = `headers[${JSON.stringify(name.slice(0, 80))}]`;
    if (!isHeaderName(name)) this.refuse(field, "has a name that HTTP does not allow; use ASCII letters, digits and hyphens");
    this.checkHttpValue(field, value);
  }

  /** An endpoint would fail the task after the commit. A worker sends an empty JSON payload as {}. */
  private checkDecodable(payload: Buffer, contentType: string): void {
    try {
      if (decodePayload(payload, contentType) !== undefined) return;
    } catch {
      // The parser's message quotes the payload, which may be confidential.
    }
    this.refuse("payload", `is not valid ${contentType}; wrap a string in an object, or set contentType to text/plain or application/octet-stream`);
  }

  private payload(value: unknown): Buffer | null {
    if (value === undefined || value === null) return null;
    if (typeof value === "string" && !value.isWellFormed()) this.refuse("payload", "has a lone surrogate, which UTF-8 cannot represent");
    const verbatim = typeof value === "string" ? Buffer.from(value) : asBuffer(value);
    const bytes = verbatim ?? this.serialize(value);
    this.checkSize("payload", bytes.length, "maxPayload");
    if (verbatim && this.config.payloadColumn === "json") {
      try {
        parseJson(verbatim);
      } catch {
        this.refuse("payload", "is not valid JSON, which the payload column requires");
      }
    }
    // The caller can reuse its bytes before the statement is sent.
    return verbatim && typeof value !== "string" ? Buffer.from(bytes) : bytes;
  }

  private serialize(value: unknown): Buffer {
    // These have a tag, and JSON.stringify would turn them into {}: Promise, Map, Set, Blob and others.
    const { toJSON, [Symbol.toStringTag]: tag } = value as { toJSON?: unknown; [Symbol.toStringTag]?: string };
    if ((tag !== undefined && !toJSON) || typeof value === "function") this.refuse("payload", `is a ${tag ?? "function"}, which has no JSON form`);
    try {
      return Buffer.from(stringifyJson(value));
    } catch (error) {
      this.refuse("payload", `cannot be converted to JSON: ${messageOf(error)}`);
    }
  }

  private headers({ headers, schemaVersion, traceparent = currentTraceparent() }: MessageOptions): string | null {
    if (!headers && schemaVersion === undefined && !traceparent) return null;
    if (headers && (typeof headers !== "object" || Symbol.iterator in headers)) this.refuse("headers", "is not a plain object");
    const all = new Map(Object.entries(headers ?? {}));
    if (schemaVersion !== undefined && schemaVersion !== "") all.set("schema_version", String(schemaVersion));
    this.checkSize("headers", all.size, "maxHeaders", "entries");
    let size = 0;
    for (const [name, value] of all) {
      const problem = headerNameProblem(name) ?? textProblem(value);
      if (problem) this.refuse(`headers[${JSON.stringify(name.slice(0, 80))}]`, problem);
      if (this.kind === "task") this.checkHttpHeader(name, value);
      size += Buffer.byteLength(name) + Buffer.byteLength(value);
    }
    this.checkSize("headers", size, "maxHeaderBytes");
    if (traceparent) {
      if (!isTraceparent(traceparent)) this.refuse("traceparent", "is not a W3C trace context such as 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01");
      all.set("traceparent", traceparent);
    }
    return all.size === 0 ? null : JSON.stringify(Object.fromEntries(all));
  }

  private delayMicros({ delayMs = 0, availableAt }: MessageOptions): number {
    if (typeof delayMs !== "number" || delayMs < 0) this.refuse("delayMs", "is negative or is not a number");
    if (delayMs > 0 && availableAt) this.refuse("delayMs", "cannot be combined with availableAt");
    const micros = Math.ceil(delayMs * 1000);
    if (!Number.isSafeInteger(micros)) this.refuse("delayMs", "is out of range");
    return micros;
  }

  private availableAt(time: Date | undefined): Date | null {
    if (time === undefined) return null;
    if (!isDate(time) || !(time.getUTCFullYear() >= 1 && time.getUTCFullYear() <= 9999)) this.refuse("availableAt", "is not a Date in the years 1 to 9999");
    return new Date(time);
  }
}

function headerNameProblem(name: string): string | undefined {
  if (name === "") return "has an empty name";
  if (/[\p{Cc}\p{Cs}]/u.test(name)) return "has a name with control characters or a lone surrogate";
  // Go, which the relay is written in, also lowers the dotted capital I to i.
  const lower = name.replaceAll("\u0130", "i").toLowerCase();
  if (lower === "traceparent") return "is reserved; set the property traceparent";
  return RESERVED_HEADERS.includes(lower) ? `is reserved; sinks set these headers: ${RESERVED_HEADERS.join(", ")}` : undefined;
}
