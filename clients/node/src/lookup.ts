import { hasId, NEWEST, stopById } from "./change.js";
import { type Config, qualifier, quote } from "./config.js";
import { ValidationError } from "./errors.js";
import { isId } from "./id.js";
import { TRUNCATED_MARK } from "./outcome.js";
import { UNFINISHED } from "./replacement.js";
import type { TaskRow } from "./row.js";
import type { Session } from "./session.js";
import { MYSQL_NOW, TABLES } from "./statement.js";
import { indexKey, selectDenied } from "./unique.js";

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
  /** What the handler of a completed task returned. */
  result: string | undefined;
  /** Present if `result` is only the start of the result. The limit is 1 MiB. */
  resultTruncated?: true;
}

/** A checked ID, or a row with a type and unique key. */
export type Lookup = string | TaskRow;

/** Returns an ID in lower case, or undefined if no task can have it. */
export function lookupId(id: unknown): string | undefined {
  if (typeof id !== "string") throw new ValidationError("outrider: task 0: id is not a string", "id");
  return isId(id) ? id.toLowerCase() : undefined;
}

/** The libraries return text, bytes and integers in different types. */
export type Value = string | Uint8Array | number | bigint | null;

/** MySQL returns text as bytes, which do not depend on the connection's character set. */
const EXPRESSIONS = {
  postgres: {
    id: "task_id::text",
    now: "clock_timestamp()",
    due: "(extract(epoch from available_at) * 1000000)::bigint",
    error: "error",
    result: "result",
    holder: `task_type = $1 AND unique_key = $2 AND (unique_kept OR ${UNFINISHED})`,
  },
  mysql: {
    id: "lower(insert(insert(insert(insert(hex(task_id), 9, 0, '-'), 14, 0, '-'), 19, 0, '-'), 24, 0, '-'))",
    now: MYSQL_NOW,
    due: "available_at",
    error: "CAST(error AS BINARY)",
    result: "CAST(coalesce(long_result, result) AS BINARY)",
    holder: "task_type = ? AND unique_now = ?",
  },
};

/** Reads a task with one query. */
export async function readStatus(config: Config, session: Session, lookup: Lookup): Promise<TaskStatus | undefined> {
  const { dialect } = session;
  const { id, now, due, error, result, holder } = EXPRESSIONS[dialect];
  const table = qualifier(dialect, config.schema) + quote(dialect, TABLES.task);
  const select =
    `SELECT ${id} AS task_id, CASE` +
    " WHEN status = 'DONE' THEN 'Completed' WHEN status = 'FAILED' THEN 'Failed' WHEN status = 'DISCARDED' THEN 'Canceled'" +
    " WHEN status = 'RUNNING' AND cancel_requested_at IS NOT NULL THEN 'Cancel requested' WHEN status = 'RUNNING' THEN 'Running'" +
    ` WHEN available_at IS NULL OR available_at <= ${now} THEN 'Queued'` +
    " WHEN attempts > 0 OR substr(error, 1, 10) = 'deferred: ' THEN 'Retrying' ELSE 'Scheduled' END AS state" +
    `, attempts, ${due} AS due, CASE WHEN status <> 'DONE' THEN ${error} END AS error, CASE WHEN status = 'DONE' THEN ${result} END AS result` +
    ` FROM ${table} WHERE `;
  let rows: unknown[];
  if (typeof lookup === "string") {
    rows = await session.select(`${select}${hasId(session, 1)} ${NEWEST}`, [lookup]);
  } else {
    const { content, uniqueKey: key } = lookup;
    const mysql = dialect === "mysql";
    const where = `id = coalesce((SELECT id FROM ${table} WHERE ${holder}), (${selectFailed(table, mysql)}))`;
    rows = await session.select(select + where, [...(mysql ? indexKey(lookup) : [content.type, key]), content.type, key, key, key, key]);
  }
  return rows[0] === undefined ? undefined : toStatus(rows[0] as StatusRow);
}

/**
 * Selects the failed task that has freed a key, unless a newer task has taken the key since then.
 * The lengths are compared because MySQL ignores trailing spaces.
 */
function selectFailed(table: string, mysql: boolean): string {
  const at = (position: number): string => (mysql ? "?" : `$${position}`);
  return (
    `SELECT max(id) FROM ${table} AS f` +
    ` WHERE task_type = ${at(3)} AND failed_key = ${at(4)} AND length(failed_key) = length(${at(5)}) AND status = 'FAILED' AND NOT superseded` +
    ` AND NOT EXISTS (SELECT 1 FROM ${table} AS n WHERE n.unique_key = ${at(6)} AND length(n.unique_key) = length(${at(7)}) AND n.task_type = f.task_type AND n.id > f.id)`
  );
}

/** Discards the failed task that has freed a key, which an operator could still redrive. Returns false without the privilege for lookups. */
export async function cancelFailed(config: Config, session: Session, row: TaskRow): Promise<boolean> {
  session.requireTransaction();
  if (session.dialect === "postgres") {
    // A denied query would abort the transaction.
    const table = qualifier("postgres", config.schema) + quote("postgres", TABLES.task);
    if ((await session.select("SELECT 1 WHERE has_table_privilege($1::text, 'SELECT')", [table])).length === 0) return false;
  }
  const status = await readStatus(config, session, row).catch((error: unknown) => {
    if (!selectDenied(error)) throw error;
    return undefined;
  });
  return status?.state === "Failed" && status.id !== undefined && stopById(config, session, status.id);
}

type StatusRow = Record<"task_id" | "state" | "attempts" | "due" | "error" | "result", Value>;

function toStatus(row: StatusRow): TaskStatus {
  const result = text(row.result);
  return {
    id: text(row.task_id),
    state: text(row.state) as TaskState,
    attempts: Number(row.attempts),
    dueAt: row.due === null ? undefined : new Date(Math.round(Number(row.due) / 1000)),
    lastError: text(row.error),
    result,
    ...(result?.endsWith(TRUNCATED_MARK) && { resultTruncated: true }),
  };
}

export function text(value: Value): string | undefined {
  if (value === null) return undefined;
  return typeof value === "object" ? Buffer.from(value).toString() : String(value);
}
