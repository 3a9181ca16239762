import { hasId, NEWEST, UNFINISHED } from "./change.js";
import { type Config, qualifier, quote } from "./config.js";
import { ValidationError } from "./errors.js";
import { isId } from "./id.js";
import type { TaskRow } from "./row.js";
import type { Session } from "./session.js";
import { MYSQL_NOW, TABLES } from "./statement.js";
import { indexKey } from "./unique.js";

/** The state of a task, as `outrider show` displays it. */
export type TaskState = "Queued" | "Scheduled" | "Retrying" | "Running" | "Cancel requested" | "Completed" | "Failed" | "Canceled";

/** What `findTask` and `findTaskByKey` return. */
export interface TaskStatus {
  /** Undefined only for a row that plain SQL has inserted without an ID on MySQL. */
  id: string | undefined;
  state: TaskState;
  /** Includes a running or successful attempt, but no deferral or interruption. */
  attempts: number;
  /** The earliest time of the next attempt, or else of the latest one. Undefined if the task was due at once. */
  dueAt: Date | undefined;
  /** Undefined once the task is completed. It is not masked, and can contain personal data. */
  lastError: string | undefined;
  /** What the handler of a completed task returned, truncated to 1,000 characters. */
  result: string | undefined;
}

/** A checked ID, or a row with a type and unique key. */
export type Lookup = string | TaskRow;

/** Returns an ID in lower case, or undefined if no task can have it. */
export function lookupId(id: unknown): string | undefined {
  if (typeof id !== "string") throw new ValidationError("outrider: task 0: id is not a string", "id");
  return isId(id) ? id.toLowerCase() : undefined;
}

/** The libraries return text, bytes and integers in different types. */
type Value = string | Uint8Array | number | bigint | null;

/** MySQL returns text as bytes, which do not depend on the connection's character set. */
const EXPRESSIONS = {
  postgres: {
    id: "task_id::text",
    now: "clock_timestamp()",
    due: "(extract(epoch from available_at) * 1000000)::bigint",
    error: "error",
    result: "result",
    noTime: "NULL::timestamptz",
    byKey: `task_type = $1 AND unique_key = $2 AND (unique_kept OR ${UNFINISHED})`,
  },
  mysql: {
    id: "lower(insert(insert(insert(insert(hex(task_id), 9, 0, '-'), 14, 0, '-'), 19, 0, '-'), 24, 0, '-'))",
    now: MYSQL_NOW,
    due: "available_at",
    error: "CAST(error AS BINARY)",
    result: "CAST(result AS BINARY)",
    noTime: "NULL",
    byKey: "task_type = ? AND unique_now = ?",
  },
};

/** Reads a task with one query. */
export async function readStatus(config: Config, session: Session, lookup: Lookup): Promise<TaskStatus | undefined> {
  const { dialect } = session;
  const { id, now, due, error, result, noTime, byKey } = EXPRESSIONS[dialect];
  // The join supplies the column that a table without the steering migration lacks.
  const select =
    `SELECT ${id} AS task_id, CASE` +
    " WHEN status = 'DONE' THEN 'Completed' WHEN status = 'FAILED' THEN 'Failed' WHEN status = 'DISCARDED' THEN 'Canceled'" +
    " WHEN status = 'RUNNING' AND cancel_requested_at IS NOT NULL THEN 'Cancel requested' WHEN status = 'RUNNING' THEN 'Running'" +
    ` WHEN available_at IS NULL OR available_at <= ${now} THEN 'Queued'` +
    " WHEN attempts > 0 OR substr(error, 1, 10) = 'deferred: ' THEN 'Retrying' ELSE 'Scheduled' END AS state" +
    `, attempts, ${due} AS due, CASE WHEN status <> 'DONE' THEN ${error} END AS error, CASE WHEN status = 'DONE' THEN ${result} END AS result` +
    ` FROM ${qualifier(dialect, config.schema)}${quote(dialect, TABLES.task)} NATURAL LEFT JOIN (SELECT ${noTime} AS cancel_requested_at) AS fallback WHERE `;
  const [row] = await (typeof lookup === "string"
    ? session.select(`${select}${hasId(session, 1)} ${NEWEST}`, [lookup])
    : session.select(select + byKey, dialect === "mysql" ? indexKey(lookup) : [lookup.content.type, lookup.uniqueKey]));
  return row === undefined ? undefined : toStatus(row as StatusRow);
}

type StatusRow = Record<"task_id" | "state" | "attempts" | "due" | "error" | "result", Value>;

function toStatus(row: StatusRow): TaskStatus {
  return {
    id: text(row.task_id),
    state: text(row.state) as TaskState,
    attempts: Number(row.attempts),
    dueAt: row.due === null ? undefined : new Date(Math.round(Number(row.due) / 1000)),
    lastError: text(row.error),
    result: text(row.result),
  };
}

function text(value: Value): string | undefined {
  if (value === null) return undefined;
  return typeof value === "object" ? Buffer.from(value).toString() : String(value);
}
