import { stopById } from "./change.js";
import { type Config, qualifier, quote } from "./config.js";
import { BatchClosedError, BatchExistsError, UniqueKeyTakenError, ValidationError } from "./errors.js";
import { text, type Value } from "./lookup.js";
import type { BatchOptions, NewTask } from "./message.js";
import { batchTextProblem, RowBuilder, type TaskRow } from "./row.js";
import type { Parameter, Session } from "./session.js";
import { BATCH_TABLE, DO_NOTHING, ON_DUPLICATE, TABLES } from "./statement.js";
import { isUnique } from "./unique.js";

/** The number of member keys in one query. */
const MAX_LOOKUP = 500;
const STATES = { OPEN: "Open", COMPLETED: "Completed", CANCELED: "Canceled" } as const;
const COUNTS = { pending: "PENDING", running: "RUNNING", completed: "DONE", failed: "FAILED", canceled: "DISCARDED" };

export type BatchState = "Open" | "Completed" | "Canceled";

/** What `findBatch` returns. Retention deletes members only after their batch has ended. */
export interface BatchStatus {
  state: BatchState;
  /** The sum of the other counts. */
  total: number;
  /** Members that are queued, scheduled or retrying, or that follow a batch which is still open. */
  pending: number;
  running: number;
  completed: number;
  failed: number;
  canceled: number;
  /** The ID of the task that follows the batch. `findTask` finds it once the batch has ended. */
  thenId: string | undefined;
}

/** The checked arguments of `addBatch` or `addToBatch`. */
export interface Addition {
  name: string;
  members: TaskRow[];
  /** Set if the call creates the batch. */
  creates?: { follower: TaskRow | undefined; parent: string | undefined };
}

function refusal(field: string, problem: string): ValidationError {
  return new ValidationError(`outrider: batch: ${field} ${problem}`, field);
}

/** Returns the name of a batch. Throws ValidationError. */
export function batchName(name: string, field = "name"): string {
  const problem = batchTextProblem(name);
  if (problem) throw refusal(field, problem);
  return name;
}

export function newBatch(config: Config, name: string, tasks: readonly NewTask[], options: BatchOptions): Addition {
  const { then, parent, ...rest } = options;
  for (const field of Object.keys(rest)) throw refusal(field, "is unknown; use then, parent");
  batchName(name);
  if (parent !== undefined && batchName(parent, "parent") && !then) throw refusal("parent", "requires then");
  const follower = then === undefined ? undefined : new RowBuilder(config, "task", 0, "then.").follower(then);
  return { name, members: memberRows(config, name, tasks, false), creates: { follower, parent } };
}

export function newMembers(config: Config, name: string, tasks: readonly NewTask[]): Addition {
  return { name, members: memberRows(config, batchName(name), tasks, true) };
}

/** Keeps the first of several members with the same key. */
function memberRows(config: Config, name: string, tasks: readonly NewTask[], needsKey: boolean): TaskRow[] {
  if (!Array.isArray(tasks)) throw refusal("members", "is not an array");
  const rows = Array.from(tasks, (task: NewTask, i) => new RowBuilder(config, "task", i).member(task, name, needsKey));
  const seen = new Set<string>();
  return rows.filter(({ memberKey }) => memberKey === undefined || (!seen.has(memberKey) && seen.add(memberKey)));
}

/** The statements for one batch. The task that follows a batch waits in the batch's row. */
export class BatchStatements {
  private readonly mysql: boolean;
  private readonly batches: string;
  private readonly tasks: string;
  private readonly followerId: string;

  constructor(
    private readonly config: Config,
    private readonly session: Session,
    private readonly name: string,
  ) {
    const { dialect } = session;
    this.mysql = dialect === "mysql";
    this.batches = qualifier(dialect, config.schema) + quote(dialect, BATCH_TABLE);
    this.tasks = qualifier(dialect, config.schema) + quote(dialect, TABLES.task);
    this.followerId = this.mysql ? "task_id" : "task_id::text";
  }

  /** @param insert writes tasks, and returns how many were new */
  async add({ members, creates }: Addition, insert: (rows: TaskRow[]) => Promise<number>): Promise<number> {
    const open = creates ? creates.parent : this.name;
    if (open !== undefined) {
      const status = await this.lock(open);
      if (status === "CANCELED") return 0;
      if (status !== "OPEN") throw new BatchClosedError(open);
    }
    if (creates) {
      await this.create(creates);
    } else if (this.mysql) {
      // An INSERT of a duplicate would lock the end of the table.
      const known = new Set((await this.selectMembers("CAST(member_key AS BINARY)", members)).map(text));
      members = members.filter((row) => !known.has(row.memberKey));
    }
    const added = await insert(members);
    // The INSERT drops a duplicate of either key. With a unique key, the batch would not wait for that work.
    if (added < members.length && members.some(isUnique)) {
      const present = (await this.selectMembers("count(*)", members)).reduce<number>((sum, count) => sum + Number(count), 0);
      if (present < members.length) throw new UniqueKeyTakenError(this.name);
    }
    return added;
  }

  async find(): Promise<BatchStatus | undefined> {
    const status = this.mysql ? "batch_status" : "status"; // the column of the index
    const counts = Object.entries(COUNTS).map(([name, value]) => `count(CASE WHEN ${status} = '${value}' THEN 1 END) AS ${name}`);
    const [row] = await this.select<"status" | "task_id" | "waiting" | keyof typeof COUNTS>(
      `SELECT b.status, ${this.followerId} AS task_id, (SELECT count(*) FROM ${this.batches} AS c WHERE c.parent = b.name AND c.ended_at IS NULL) AS waiting, m.*` +
        ` FROM ${this.batches} AS b, (SELECT ${counts.join(", ")} FROM ${this.tasks} WHERE batch = ${this.at(1)}) AS m WHERE b.name = ${this.at(2)}`,
      [this.name, this.name],
    );
    if (!row) return undefined;
    const state = STATES[text(row.status) as keyof typeof STATES];
    const [running, completed] = [Number(row.running), Number(row.completed)];
    let [pending, failed, canceled] = [Number(row.pending) + Number(row.waiting), Number(row.failed), Number(row.canceled)];
    // No worker starts these, but they may not have been discarded yet.
    if (state === "Canceled") [pending, failed, canceled] = [0, 0, canceled + pending + failed];
    return { state, total: pending + running + completed + failed + canceled, pending, running, completed, failed, canceled, thenId: text(row.task_id) };
  }

  async cancel(): Promise<boolean> {
    const where = `WHERE name = ${this.at(1)}`;
    const find = async () => (await this.select<"task_id">(`SELECT ${this.followerId} FROM ${this.batches} ${where}`, [this.name]))[0];
    this.session.requireTransaction();
    // An UPDATE of an absent name would block the creation of other batches.
    if (this.mysql && !(await find())) return false;
    if ((await this.execute(`UPDATE ${this.batches} SET status = 'CANCELED' ${where} AND status = 'OPEN'`, [this.name])) > 0) return true;
    const thenId = text((await find())?.task_id ?? null);
    return thenId !== undefined && stopById(this.config, this.session, thenId);
  }

  /**
   * Keeps workers from completing a batch, and returns its status. One that does not exist is neither OPEN nor CANCELED.
   *
   * On MySQL, the lock of an absent name would block the creation of other batches. An ended batch is therefore
   * inserted if the name is absent, and then renamed to free the name. Workers delete that row.
   */
  private async lock(name: string): Promise<string | undefined> {
    if (this.mysql) await this.execute(`INSERT INTO ${this.batches} (name, status, ended_at) VALUES (?, 'COMPLETED', 0) ON DUPLICATE KEY UPDATE asked = asked`, [name]);
    this.session.requireTransaction();
    const [found] = await this.select<"status">(`SELECT status FROM ${this.batches} WHERE name = ${this.at(1)} FOR UPDATE`, [name]);
    const status = found && text(found.status);
    if (this.mysql && status === "COMPLETED") await this.execute(`UPDATE ${this.batches} SET name = uuid() WHERE name = ? AND ended_at = 0`, [name]);
    return status;
  }

  private async create({ follower, parent }: NonNullable<Addition["creates"]>): Promise<void> {
    const columns: [name: string, cast: string, value: Parameter][] = [["name", "", this.name]];
    if (follower) {
      const { id, type, payload, contentType, headers } = follower.content;
      columns.push(["task_id", "::uuid", id], ["task_type", "", type], ["payload", "::bytea", payload], ["content_type", "", contentType]);
      columns.push(["headers", "::json", headers], ["group_key", "", follower.group], ["priority", "::smallint", BigInt(follower.priority)], ["parent", "", parent ?? null]);
    }
    const values = columns.map(([, cast], i) => this.at(i + 1, cast));
    const sql = `INSERT INTO ${this.batches} (${columns.map(([name]) => name).join(", ")}) VALUES (${values.join(", ")})${this.mysql ? ON_DUPLICATE : DO_NOTHING}`;
    if ((await this.execute(sql, columns.map(([, , value]) => value))) !== 1) throw new BatchExistsError(this.name);
  }

  /** Returns the values of one column for the stored members that have the keys of rows. */
  private async selectMembers(column: string, rows: readonly TaskRow[]): Promise<Value[]> {
    const values: Value[] = [];
    for (let start = 0; start < rows.length; start += MAX_LOOKUP) {
      const keys = rows.slice(start, start + MAX_LOOKUP).map((row) => row.memberKey ?? "");
      const sql = `SELECT ${column} FROM ${this.tasks} WHERE batch = ${this.at(1)} AND member_key IN (${keys.map((_key, i) => this.at(i + 2)).join(", ")})`;
      for (const row of await this.select(sql, [this.name, ...keys])) values.push(...Object.values(row));
    }
    return values;
  }

  /** Returns a placeholder. Positions start at 1. */
  private at(position: number, cast = ""): string {
    return this.mysql ? "?" : `$${position}${cast}`;
  }

  private async select<Column extends string>(sql: string, parameters: Parameter[]): Promise<Record<Column, Value>[]> {
    return (await this.session.select(sql, parameters)) as Record<Column, Value>[];
  }

  private execute(sql: string, parameters: Parameter[]): Promise<number> {
    this.session.requireTransaction();
    return this.session.execute(sql, parameters);
  }
}
