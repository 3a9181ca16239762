import { type Config, type Dialect, qualifier, quote } from "./config.js";
import { JSON_TYPE } from "./payload.js";
import type { Content, Row } from "./row.js";
import type { Parameter, Session } from "./session.js";

export const TABLES = { event: "outbox_events", task: "outbox_tasks" } as const;

const FIXED_COLUMNS = {
  event: "event_id, aggregate_type, aggregate_id, event_type, payload",
  task: "task_id, task_type, payload, unique_key, unique_kept",
};
const FIXED_COUNT = 5;

// A statement names an optional column only if one of its rows needs it.
const KEY = 1;
const CONTENT_TYPE = 2;
const HEADERS = 4;
const AVAILABLE_AT = 8;
const OPTIONAL_COLUMNS = Array.from({ length: 16 }, (_, set) =>
  ["event_key", "content_type", "headers", "available_at"].filter((_name, bit) => set & (1 << bit)),
);

const MAX_BYTES = { postgres: 8 << 20, mysql: 4 << 20 };
const MYSQL_NOW = "timestampdiff(microsecond, '1970-01-01 00:00:00', utc_timestamp(6))";

/** One INSERT for rows of the same kind. */
export class Insert {
  readonly parameters: Parameter[] = [];
  readonly sql: string;
  private readonly countsDuplicatesTwice: boolean;

  private constructor(
    private readonly config: Config,
    private readonly dialect: Dialect,
    kind: Row["kind"],
    private readonly rows: readonly Row[],
    private readonly columns: number,
  ) {
    const unique = rows.some((row) => row.kind === "task" && row.uniqueKey !== null);
    this.countsDuplicatesTwice = unique && dialect === "mysql";
    // The update always changes the row, so the count does not depend on the connection's FOUND_ROWS flag.
    const conflict = dialect === "mysql" ? " ON DUPLICATE KEY UPDATE asked = asked + 1" : " ON CONFLICT DO NOTHING";
    const table = qualifier(dialect, config.schema) + quote(dialect, TABLES[kind]);
    const names = [FIXED_COLUMNS[kind], ...optionalColumns(columns)].join(", ");
    this.sql = `INSERT INTO ${table} (${names}) VALUES ${rows.map((row) => this.values(row)).join(", ")}${unique ? conflict : ""}`;
  }

  /** Yields as few statements as the limits on parameters and bytes allow. */
  static *split(config: Config, { dialect, maxParameters }: Session, kind: Row["kind"], rows: readonly Row[]): Generator<Insert> {
    let start = 0;
    let columns = 0;
    let bytes = 0;
    for (const [i, row] of rows.entries()) {
      const needed = neededColumns(row);
      const size = rows.length > 1 ? sizeOf(row) : 0;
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
    return this.countsDuplicatesTwice ? 2 * this.rows.length - affected : affected;
  }

  private bind(value: Parameter, cast = ""): string {
    const position = this.parameters.push(value);
    return this.dialect === "mysql" ? "?" : `$${position}${cast}`;
  }

  private values(row: Row): string {
    const { content } = row;
    let sql = this.bind(idParameter(this.dialect, content.id), "::uuid");
    if (row.kind === "event") {
      sql += `, ${this.bind(row.aggregateType)}, ${this.bind(row.aggregateId)}, ${this.bind(content.type)}, ${this.payload(content)}`;
      if (this.columns & KEY) sql += `, ${this.bind(row.key)}`;
    } else {
      sql += `, ${this.bind(content.type)}, ${this.payload(content)}, ${this.bind(row.uniqueKey, "::text")}, ${this.bind(row.once, "::boolean")}`;
    }
    if (this.columns & CONTENT_TYPE) sql += `, ${this.bind(content.contentType)}`;
    if (this.columns & HEADERS) sql += `, ${this.bind(content.headers, "::json")}`;
    if (this.columns & AVAILABLE_AT) sql += `, ${this.availableAt(content)}`;
    return `(${sql})`;
  }

  private payload({ payload }: Content): string {
    return this.config.payloadColumn === "json" ? this.bind(payload?.toString() ?? null, "::json") : this.bind(payload, "::bytea");
  }

  private availableAt({ delayMicros, availableAt }: Content): string {
    const postgres = this.dialect === "postgres";
    if (delayMicros > 0) {
      const delay = this.bind(BigInt(delayMicros), "::bigint");
      return postgres ? `clock_timestamp() + ${delay} * interval '1 microsecond'` : `${MYSQL_NOW} + ${delay}`;
    }
    // A Date parameter would depend on the time zones of the driver and the session.
    return this.bind(availableAt && (postgres ? availableAt.toISOString() : BigInt(availableAt.getTime()) * 1000n), "::timestamptz");
  }
}

/** Returns an ID in the form of its column. MySQL has no UUID type. */
export function idParameter(dialect: Dialect, id: string): Parameter {
  return dialect === "mysql" ? Buffer.from(id.replaceAll("-", ""), "hex") : id;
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
    (delayMicros > 0 || availableAt ? AVAILABLE_AT : 0)
  );
}

function sizeOf(row: Row): number {
  const { id, type, payload, contentType, headers } = row.content;
  const names = row.kind === "event" ? row.aggregateType + row.aggregateId + (row.key ?? "") : (row.uniqueKey ?? "");
  return (payload?.length ?? 0) + id.length + Buffer.byteLength(type + names + (contentType === JSON_TYPE ? "" : contentType) + (headers ?? ""));
}
