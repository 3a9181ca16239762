import type { Config, Dialect } from "./config.js";
import type { TaskRow } from "./row.js";
import type { Parameter } from "./session.js";
import { idParameter, payloadParameter, timeParameter } from "./statement.js";

export const UNFINISHED = "status IN ('PENDING', 'RUNNING', 'FAILED')";

/** The assignments that remove the history of a replaced task from its row. */
export const REPLACEMENT_RESET =
  "created_at = DEFAULT, attempts = 0, error = NULL, errors = NULL, cancel_requested_at = NULL, status = CASE WHEN status = 'RUNNING' THEN 'RUNNING' ELSE 'PENDING' END";

/** Returns the values, by column, that store a task in the row of another one. */
export function replacementValues(config: Config, dialect: Dialect, { content, group, priority }: TaskRow): Record<string, Parameter> {
  return {
    task_id: idParameter(dialect, content.id),
    payload: payloadParameter(config, content),
    content_type: content.contentType,
    headers: content.headers,
    available_at: timeParameter(dialect, content),
    group_key: group,
    priority: BigInt(priority),
  };
}

/** Returns the assignment that marks a running task as replaced. */
export function markClaim(mysql: boolean, mark: string): string {
  return mysql ? `claimed_by = concat(trim(TRAILING '+' FROM claimed_by), '${mark}')` : `claimed_by = rtrim(claimed_by, '+') || '${mark}'`;
}
