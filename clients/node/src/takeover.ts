import { type Config, qualifier, quote } from "./config.js";
import { markClaim, REPLACEMENT_RESET, replacementValues, UNFINISHED } from "./replacement.js";
import type { Row, TaskRow } from "./row.js";
import type { Parameter, Session } from "./session.js";
import { BATCH_TABLE, Insert, placeholder, TABLES } from "./statement.js";
import { indexKey, isUnique, selectDenied, sortUnique } from "./unique.js";

/** The number of unique keys in one query. */
const MAX_KEYS = 500;
/** Marks a replaced task whose handler is asked to stop. cancel_requested_at would cancel the replacement. */
const STOPPED = "++";
/** The kinds of cancellation that the role can read. */
const SIGHT = { nothing: 0, stops: 1, batches: 2 };
const READ_SIGHT =
  "SELECT CASE WHEN count(*) = 8 AND has_table_privilege(to_regclass($1::text), 'SELECT') THEN 2" +
  " WHEN count(*) FILTER (WHERE attname NOT IN ('batch', 'member_key')) = 6 THEN 1 ELSE 0 END" +
  " FROM pg_attribute WHERE attrelid = to_regclass($2::text)" +
  " AND attname IN ('task_type', 'unique_key', 'unique_kept', 'status', 'claimed_by', 'cancel_requested_at', 'batch', 'member_key')" +
  " AND has_column_privilege(attrelid, attnum, 'SELECT') AND has_table_privilege(attrelid, 'UPDATE')";

/**
 * Stores tasks in the rows of the tasks that hold their keys and are being canceled.
 *
 * A task keeps its unique key until a worker has finished canceling it. An INSERT drops a task with that key
 * as a duplicate, and neither would run. A takeover therefore follows each INSERT that has dropped a task.
 *
 * A duplicate must not fail, so a takeover uses only the columns that the role can read. On PostgreSQL it asks
 * the catalog first, because a denied query would abort the transaction.
 */
export class Takeover {
  private readonly mysql: boolean;
  private readonly tasks: string;
  private readonly batches: string;
  private readonly keyColumn: string;
  private readonly inCanceledBatch: string;
  private sight = SIGHT.batches;

  constructor(
    private readonly config: Config,
    private readonly session: Session,
  ) {
    const { dialect } = session;
    this.mysql = dialect === "mysql";
    this.tasks = qualifier(dialect, config.schema) + quote(dialect, TABLES.task);
    this.batches = qualifier(dialect, config.schema) + quote(dialect, BATCH_TABLE);
    this.keyColumn = this.mysql ? "unique_now" : "unique_key";
    // The parent's cancellation reaches the batch only at the next sweep. See countHolders for the lock.
    const lock = this.mysql ? " /*M!110602 LOCK IN SHARE MODE */" : "";
    this.inCanceledBatch = `coalesce((SELECT 'CANCELED' IN (b.status, p.status) FROM ${this.batches} AS b LEFT JOIN ${this.batches} AS p ON p.name = b.parent WHERE b.name = batch${lock}), false)`;
  }

  /** Stores those of some inserted or dropped tasks that no other task absorbs, and returns their number. */
  async storeDropped(rows: readonly Row[]): Promise<number> {
    const byType = new Map<string, TaskRow[]>();
    for (const row of sortUnique(rows.filter(isUnique)) as TaskRow[]) {
      const ofType = byType.get(row.content.type) ?? [];
      if (ofType.at(-1)?.uniqueKey !== row.uniqueKey) ofType.push(row);
      byType.set(row.content.type, ofType);
    }
    if (byType.size === 0) return 0;
    await this.readSight();
    let added = 0;
    for (const [type, ofType] of byType) {
      for (let start = 0; start < ofType.length; start += MAX_KEYS) added += await this.search(type, ofType.slice(start, start + MAX_KEYS));
    }
    return added;
  }

  /** Keeps a stored replacement from being canceled with the batch of the task that it has replaced. */
  async leaveCanceledBatch(row: TaskRow): Promise<void> {
    await this.readSight();
    // The query is first, because on MySQL the UPDATE would also lock an open batch.
    if (this.sight !== SIGHT.batches || !(await this.countHolders(row.content.type, [row], this.inCanceledBatch))) return;
    await this.update(row, ["member_key = NULL, batch = NULL", markClaim(this.mysql, STOPPED)], [], "");
  }

  private async readSight(): Promise<void> {
    if (!this.mysql) this.sight = (await this.count(READ_SIGHT, [this.batches, this.tasks])) ?? SIGHT.nothing;
  }

  /** Finds by bisection the tasks of one type that are neither stored nor absorbed, and stores them. */
  private async search(type: string, rows: readonly TaskRow[]): Promise<number> {
    const settled = await this.countSettled(type, rows);
    if (settled === rows.length) return 0;
    if (settled > 0) {
      const half = Math.ceil(rows.length / 2);
      return (await this.search(type, rows.slice(0, half))) + (await this.search(type, rows.slice(half)));
    }
    let added = 0;
    for (const row of rows) added += await this.store(row);
    return added;
  }

  /**
   * Counts the tasks that need no takeover. A key that is free does need one, because its task may have been
   * canceled since the INSERT. A member is settled if its batch has its member key.
   */
  private async countSettled(type: string, rows: readonly TaskRow[]): Promise<number> {
    const memberKeys = rows.flatMap((row) => row.memberKey ?? []);
    for (; this.sight > SIGHT.nothing; this.sight--) {
      const settled = await (memberKeys.length === rows.length
        ? this.count(`SELECT count(*) FROM ${this.tasks} WHERE batch = ${this.at(1)} AND member_key IN (${this.list(rows)})`, [rows[0]?.batch ?? null, ...memberKeys])
        : this.countHolders(type, rows, `NOT (${this.beingCanceled(false)})`));
      if (settled !== undefined) return settled;
    }
    return rows.length;
  }

  /** Writes one task. The INSERT is for a key that has become free. */
  private async store(row: TaskRow): Promise<number> {
    const { config, session } = this;
    const parameters: Parameter[] = [];
    const bind = (values: Record<string, Parameter>): string[] =>
      Object.entries(values).map(([name, value]) => `${name} = ${placeholder(config, session.dialect, name, row.content, parameters.push(value))}`);
    const set = [...bind(replacementValues(config, session.dialect, row)), REPLACEMENT_RESET, markClaim(this.mysql, STOPPED), ...bind({ unique_kept: row.once })];
    if (row.batch) {
      set.push(...bind({ member_key: row.memberKey ?? null, batch: row.batch }));
    } else if (this.sight === SIGHT.batches) {
      // The batch is last, because on MySQL an assignment sees the earlier ones.
      set.push(...["member_key", "batch"].map((name) => `${name} = CASE WHEN NOT ${this.inCanceledBatch} THEN ${name} END`));
    }
    if ((await this.update(row, set, parameters, ` AND (${this.beingCanceled(Boolean(row.batch))})`)) > 0) return 1;
    let added = 0;
    for (const insert of Insert.split(config, session, "task", [row])) added += insert.added(await this.execute(insert.sql, insert.parameters));
    return added;
  }

  /** Returns the condition for a task that absorbs no enqueue. For a member, the row must not leave an open batch, which would then complete without it. */
  private beingCanceled(forMember: boolean): string {
    const stopped = `status = 'RUNNING' AND cancel_requested_at IS NOT NULL${forMember ? " AND batch IS NULL" : ""}`;
    return `NOT unique_kept AND (${stopped}${this.sight === SIGHT.batches ? ` OR ${this.inCanceledBatch}` : ""})`;
  }

  /** On MariaDB 11.6.2 and later the query locks the tasks again, because a snapshot would make concurrent updates fail. */
  private countHolders(type: string, rows: readonly TaskRow[], condition: string): Promise<number | undefined> {
    const index = this.mysql ? " /*M!110602 FORCE INDEX (outbox_tasks_unique_idx) */" : "";
    const end = this.mysql ? "/*M!110602 FOR UPDATE */" : `AND (unique_kept OR ${UNFINISHED})`;
    const sql = `SELECT count(*) FROM ${this.tasks}${index} WHERE task_type = ${this.at(1)} AND ${this.keyColumn} IN (${this.list(rows)}) AND ${condition} ${end}`;
    return this.count(sql, [type, ...rows.map((row) => this.key(row))]);
  }

  /** Returns undefined if MySQL refuses the query for a missing privilege, which leaves the transaction usable. */
  private async count(sql: string, parameters: Parameter[]): Promise<number | undefined> {
    this.session.requireTransaction();
    try {
      const [row] = (await this.session.select(sql, parameters)) as Record<string, number | string | bigint>[];
      return row && Number(Object.values(row)[0]);
    } catch (error) {
      if (selectDenied(error)) return undefined;
      throw error;
    }
  }

  /** On MySQL it goes by primary key, because an UPDATE by key can lock a range of the unique index. */
  private async update(row: TaskRow, set: string[], parameters: Parameter[], only: string): Promise<number> {
    let where = `task_type = ${this.at(parameters.length + 1)} AND ${this.keyColumn} = ${this.at(parameters.length + 2)}`;
    let values = [row.content.type, this.key(row)];
    if (this.mysql) {
      const [found] = (await this.session.select(`SELECT id FROM ${this.tasks} WHERE ${where}`, values)) as { id: number | string | bigint }[];
      if (!found) return 0;
      [where, values] = ["id = ?", [BigInt(found.id)]];
    }
    return this.execute(`UPDATE ${this.tasks} SET ${set.join(", ")} WHERE ${where} AND ${UNFINISHED}${only}`, [...parameters, ...values]);
  }

  private execute(sql: string, parameters: Parameter[]): Promise<number> {
    this.session.requireTransaction();
    return this.session.execute(sql, parameters);
  }

  private key(row: TaskRow): Parameter {
    return this.mysql ? (indexKey(row)[1] ?? null) : row.uniqueKey;
  }

  /** Returns a placeholder. Positions start at 1. */
  private at(position: number): string {
    return this.mysql ? "?" : `$${position}`;
  }

  /** Returns one placeholder for each row, after that of the first parameter. */
  private list(rows: readonly TaskRow[]): string {
    return rows.map((_row, i) => this.at(i + 2)).join(", ");
  }
}
