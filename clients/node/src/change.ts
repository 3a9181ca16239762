import { type Config, qualifier, quote } from "./config.js";
import { markClaim, REPLACEMENT_RESET, replacementValues, UNFINISHED } from "./replacement.js";
import type { TaskRow } from "./row.js";
import type { Parameter, Session } from "./session.js";
import { DO_NOTHING, Insert, MYSQL_NOW, placeholder, TABLES, timeParameter } from "./statement.js";
import { Takeover } from "./takeover.js";
import { indexKey } from "./unique.js";

export type Call = "cancel" | "stop" | "move" | "replace";

/** A + after the worker's name marks a running task whose row holds a replacement. */
const REPLACED = "status = 'RUNNING' AND claimed_by LIKE '%+'";
const CONDITIONS = {
  cancel: `${UNFINISHED} AND (status <> 'RUNNING' OR ${REPLACED})`,
  stop: UNFINISHED,
  move: `${UNFINISHED} AND (status = 'PENDING' OR ${REPLACED})`,
  replace: UNFINISHED,
};
/** Unlike DO NOTHING, this locks the existing row. */
const LOCK_DUPLICATE = ` ON CONFLICT (task_type, unique_key) WHERE unique_kept OR ${UNFINISHED} DO UPDATE SET attempts = 0 WHERE false`;

/** Ends a query by task ID. The addition prevents a scan of the primary key. */
export const NEWEST = "ORDER BY id + 0 DESC LIMIT 1";

/** Returns the condition for a task ID, which is the parameter at a position. */
export function hasId({ dialect }: Session, position: number): string {
  return dialect === "mysql" ? "task_id = unhex(replace(?, '-', ''))" : `task_id = $${position}::uuid`;
}

/** The status is last, because on MySQL an assignment sees the earlier ones. */
function cancellation(mysql: boolean): string[] {
  const now = mysql ? MYSQL_NOW : "clock_timestamp()";
  return [
    `cancel_requested_at = CASE WHEN status = 'RUNNING' THEN ${now} END`,
    `done_at = CASE WHEN status <> 'RUNNING' THEN ${now} END`,
    "unique_kept = (unique_kept AND status = 'RUNNING')",
    "status = CASE WHEN status = 'RUNNING' THEN 'RUNNING' ELSE 'DISCARDED' END",
  ];
}

/** Stops the newest task with a checked ID. The UPDATE checks the ID again, because a replacement may have taken the row. */
export async function stopById(config: Config, session: Session, id: string): Promise<boolean> {
  const mysql = session.dialect === "mysql";
  const table = qualifier(session.dialect, config.schema) + quote(session.dialect, TABLES.task);
  session.requireTransaction();
  const [found] = (await session.select(`SELECT id FROM ${table} WHERE ${hasId(session, 1)} ${NEWEST}`, [id])) as { id: number | string | bigint }[];
  if (!found) return false;
  session.requireTransaction();
  // Without coalesce, MariaDB would use the index of task_id, and lock a range of it.
  const sql = `UPDATE ${table} SET ${cancellation(mysql).join(", ")} WHERE id = ${mysql ? "?" : "$1"} AND coalesce(${hasId(session, 2)}, false) AND ${UNFINISHED}`;
  return (await session.execute(sql, [BigInt(found.id), id])) > 0;
}

/** Cancels, stops, moves or replaces the task that holds a row's type and unique key. */
export class Change {
  private readonly mysql: boolean;
  private readonly table: string;

  constructor(
    private readonly config: Config,
    private readonly session: Session,
    private readonly call: Call,
    private readonly row: TaskRow,
  ) {
    this.mysql = session.dialect === "mysql";
    this.table = qualifier(session.dialect, config.schema) + quote(session.dialect, TABLES.task);
  }

  async run(): Promise<boolean> {
    const changed = await (this.mysql ? this.updateById() : this.updateByKey());
    if (this.call !== "replace") return changed;
    if (!changed) {
      for (const insert of Insert.split(this.config, this.session, "task", [this.row])) {
        const sql = this.mysql ? insert.sql : insert.sql.slice(0, -DO_NOTHING.length) + LOCK_DUPLICATE;
        if (insert.added(await this.execute(sql, insert.parameters)) > 0) return true;
      }
      // The INSERT has locked the row that holds the key, so that row cannot finish before this UPDATE.
      if (!(await this.updateByKey())) return false;
    }
    await new Takeover(this.config, this.session).leaveCanceledBatch(this.row);
    return true;
  }

  /** On MySQL, an UPDATE of an absent key would lock a range of the unique index. */
  private async updateById(): Promise<boolean> {
    this.session.requireTransaction();
    const sql = `SELECT id FROM ${this.table} WHERE task_type = ? AND unique_now = ?`;
    const [found] = (await this.session.select(sql, indexKey(this.row))) as { id: number | string | bigint }[];
    return found !== undefined && this.update({ id: BigInt(found.id) });
  }

  private updateByKey(): Promise<boolean> {
    const { content, uniqueKey } = this.row;
    return this.update({ task_type: content.type, ...(this.mysql ? { unique_now: `${uniqueKey ?? ""}.` } : { unique_key: uniqueKey }) });
  }

  private async update(where: Record<string, Parameter>): Promise<boolean> {
    const { config, session, row } = this;
    const values = this.boundColumns();
    let position = 0;
    const set = Object.keys(values).map((name) => `${name} = ${placeholder(config, session.dialect, name, row.content, ++position)}`);
    const conditions = Object.keys(where).map((name) => `${name} = ${this.mysql ? "?" : `$${++position}`}`);
    const sql = `UPDATE ${this.table} SET ${[...set, ...this.computedColumns()].join(", ")} WHERE ${[...conditions, CONDITIONS[this.call]].join(" AND ")}`;
    return (await this.execute(sql, [...Object.values(values), ...Object.values(where)])) > 0;
  }

  private boundColumns(): Record<string, Parameter> {
    if (this.call === "cancel" || this.call === "stop") return {};
    const { dialect } = this.session;
    return this.call === "move" ? { available_at: timeParameter(dialect, this.row.content) } : replacementValues(this.config, dialect, this.row);
  }

  private computedColumns(): string[] {
    switch (this.call) {
      case "cancel":
      case "stop":
        return cancellation(this.mysql);
      case "move": // MySQL counts only the rows that change
        return this.mysql ? ["asked = asked + 1"] : [];
      case "replace":
        return [REPLACEMENT_RESET, markClaim(this.mysql, "+")];
    }
  }

  private execute(sql: string, parameters: Parameter[]): Promise<number> {
    this.session.requireTransaction();
    return this.session.execute(sql, parameters);
  }
}
