import { type Config, type Dialect, qualifier, quote } from "./config.js";
import { JSON_TYPE } from "./payload.js";
import type { Content, Row } from "./row.js";
import type { Parameter, Session } from "./session.js";

export const TABLES = { event: "outbox_events", task: "outbox_tasks" } as const;
export const BATCH_TABLE = "outbox_task_batches";

const FIXED_COLUMNS = {
  event: ["event_id", "aggregate_type", "aggregate_id", "event_type", "payload"],
  task: ["task_id", "task_type", "payload", "unique_key", "unique_kept"],
};
const CASTS: Partial<Record<string, string>> = {
  event_id: "::uuid",
  task_id: "::uuid",
  unique_key: "::text",
  unique_kept: "::boolean",
  headers: "::json",
  available_at: "::timestamptz",
  priority: "::smallint",
};
const FIXED_COUNT = 5;

// A statement names an optional column only if one of its rows needs it.
const KEY = 1;
const CONTENT_TYPE = 2;
const HEADERS = 4;
const AVAILABLE_AT = 8;
const GROUP = 16;
const PRIORITY = 32;
const MEMBER = 64 | 128;
const OPTIONAL_COLUMNS = Array.from({ length: 256 }, (_, set) =>
  ["event_key", "content_type", "headers", "available_at", "group_key", "priority", "batch", "member_key"].filter((_name, bit) => set & (1 << bit)),
);

const MAX_BYTES = { postgres: 8 << 20, mysql: 4 << 20 };
export const DO_NOTHING = " ON CONFLICT DO NOTHING";
/** The update always changes the row, so the count does not depend on the connection's FOUND_ROWS flag. */
export const ON_DUPLICATE = " ON DUPLICATE KEY UPDATE asked = asked + 1";
export const MYSQL_NOW = "timestampdiff(microsecond, '1970-01-01 00:00:00', utc_timestamp(6))";

/** Statement texts by their shape. Only small batches recur often enough to be worth keeping. */
const texts = new WeakMap<Config, Map<string, string>>();
const MAX_CACHED_ROWS = 200;
const MAX_CACHED_TEXTS = 128;

/** One INSERT for rows of the same kind. */
export class Insert {
  readonly parameters: Parameter[] = [];
  readonly sql: string;
  private readonly unique: boolean;

  private constructor(
    private readonly config: Config,
    private readonly dialect: Dialect,
    private readonly kind: Row["kind"],
    private readonly rows: readonly Row[],
    private readonly columns: number,
  ) {
    this.unique = kind === "task" && rows.some((row) => row.kind === "task" && (row.uniqueKey !== null || row.memberKey !== undefined));
    for (const row of rows) this.bind(row);
    this.sql = rows.length <= MAX_CACHED_ROWS ? this.cachedText() : this.text();
  }

  /** Yields as few statements as the limits on parameters and bytes allow. */
  static *split(config: Config, { dialect, maxParameters }: Session, kind: Row["kind"], rows: readonly Row[]): Generator<Insert> {
    let start = 0;
    let columns = 0;
    let bytes = 0;
    // Counting bytes exactly is slow, and matters only near the limit.
    const large = rows.length > 1 && rows.reduce((sum, row) => sum + sizeOf(row, mostBytes), 0) > MAX_BYTES[dialect];
    for (const [i, row] of rows.entries()) {
      const needed = neededColumns(row);
      const size = large ? sizeOf(row, (text) => Buffer.byteLength(text)) : 0;
      const parameters = (i - start + 1) * (FIXED_COUNT + optionalColumns(columns | needed).length);
      if (i > start && (parameters > maxParameters || bytes + size > MAX_BYTES[dialect])) {
        yield new Insert(config, dialect, kind, rows.slice(start, i), columns);
        [start, columns, bytes] = [i, 0, 0];
      }
      columns |= needed;
      bytes += size;
    }
    if (start < rows.length) yield new Insert(config, dialect, kind, rows.slice(start), columns);
  }

  /** Converts the number of affected rows to the number of new rows. */
  added(affected: number): number {
    return this.unique && this.dialect === "mysql" ? 2 * this.rows.length - affected : affected;
  }

  private bind(row: Row): void {
    const { content } = row;
    const { parameters, columns } = this;
    const id = idParameter(this.dialect, content.id);
    const payload = payloadParameter(this.config, content);
    if (row.kind === "event") {
      parameters.push(id, row.aggregateType, row.aggregateId, content.type, payload);
      if (columns & KEY) parameters.push(row.key);
    } else {
      parameters.push(id, content.type, payload, row.uniqueKey, row.once);
    }
    if (columns & CONTENT_TYPE) parameters.push(content.contentType);
    if (columns & HEADERS) parameters.push(content.headers);
    if (columns & AVAILABLE_AT) parameters.push(timeParameter(this.dialect, content));
    if (row.kind === "event") return;
    if (columns & GROUP) parameters.push(row.group);
    if (columns & PRIORITY) parameters.push(BigInt(row.priority));
    if (columns & MEMBER) parameters.push(row.batch ?? null, row.memberKey ?? null);
  }

  private cachedText(): string {
    let cache = texts.get(this.config);
    if (!cache) texts.set(this.config, (cache = new Map<string, string>()));
    const delays = this.columns & AVAILABLE_AT ? this.rows.map((row) => Math.sign(row.content.delayMicros)).join("") : "";
    const shape = `${this.dialect} ${this.kind} ${this.rows.length} ${this.columns} ${Number(this.unique)} ${delays}`;
    let text = cache.get(shape);
    if (text === undefined) {
      if (cache.size >= MAX_CACHED_TEXTS) cache.clear();
      cache.set(shape, (text = this.text()));
    }
    return text;
  }

  private text(): string {
    const { config, dialect, kind } = this;
    const mysql = dialect === "mysql";
    const names = [...FIXED_COLUMNS[kind], ...optionalColumns(this.columns)];
    let position = 0;
    const values = this.rows.map(({ content }) => `(${names.map((name) => placeholder(config, dialect, name, content, ++position)).join(", ")})`);
    const conflict = mysql ? ON_DUPLICATE : DO_NOTHING;
    const table = qualifier(dialect, config.schema) + quote(dialect, TABLES[kind]);
    return `INSERT INTO ${table} (${names.join(", ")}) VALUES ${values.join(", ")}${this.unique ? conflict : ""}`;
  }
}

/** Returns an ID in the form of its column. MySQL has no UUID type. */
export function idParameter(dialect: Dialect, id: string): Parameter {
  return dialect === "mysql" ? Buffer.from(id.replaceAll("-", ""), "hex") : id;
}

export function payloadParameter(config: Config, { payload }: Content): Parameter {
  return config.payloadColumn === "json" ? (payload?.toString() ?? null) : payload;
}

export function timeParameter(dialect: Dialect, { delayMicros, availableAt }: Content): Parameter {
  if (delayMicros > 0) return BigInt(delayMicros);
  // A Date parameter would depend on the time zones of the driver and the session.
  return availableAt && (dialect === "postgres" ? availableAt.toISOString() : BigInt(availableAt.getTime()) * 1000n);
}

/** Returns the expression for a column's parameter. Positions start at 1. */
export function placeholder(config: Config, dialect: Dialect, column: string, content: Content, position: number): string {
  const mysql = dialect === "mysql";
  if (column === "available_at" && content.delayMicros > 0) {
    return mysql ? `${MYSQL_NOW} + ?` : `clock_timestamp() + $${position}::bigint * interval '1 microsecond'`;
  }
  return mysql ? "?" : `$${position}${column === "payload" ? `::${config.payloadColumn}` : (CASTS[column] ?? "")}`;
}

function optionalColumns(set: number): string[] {
  return OPTIONAL_COLUMNS[set] ?? [];
}

function neededColumns(row: Row): number {
  const { contentType, headers, delayMicros, availableAt } = row.content;
  return (
    (row.kind === "event" && row.key !== null ? KEY : 0) |
    (contentType === JSON_TYPE ? 0 : CONTENT_TYPE) |
    (headers === null ? 0 : HEADERS) |
    (delayMicros > 0 || availableAt ? AVAILABLE_AT : 0) |
    (row.kind === "task" && row.group ? GROUP : 0) |
    (row.kind === "task" && row.priority ? PRIORITY : 0) |
    (row.kind === "task" && row.batch ? MEMBER : 0)
  );
}

function mostBytes(text: string): number {
  return 3 * text.length;
}

function sizeOf(row: Row, bytes: (text: string) => number): number {
  const { id, type, payload, contentType, headers } = row.content;
  const names = row.kind === "event" ? row.aggregateType + row.aggregateId + (row.key ?? "") : (row.uniqueKey ?? "") + row.group + (row.batch ?? "") + (row.memberKey ?? "");
  return (payload?.length ?? 0) + id.length + bytes(type + names + (contentType === JSON_TYPE ? "" : contentType) + (headers ?? ""));
}
