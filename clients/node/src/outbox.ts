import { channel } from "node:diagnostics_channel";
import { type Addition, batchName, BatchStatements, type BatchStatus, newBatch, newMembers } from "./batch.js";
import { type Call, Change, stopById } from "./change.js";
import { checkDialect, type Config, configure, type OutboxOptions } from "./config.js";
import { type Queryable, sessionOf, type Transaction } from "./drivers/index.js";
import { OutriderError } from "./errors.js";
import { explain } from "./explain.js";
import { cancelFailed, type Lookup, lookupId, readStatus, type TaskStatus } from "./lookup.js";
import type { AnyTasks, BatchOptions, Due, NewEvent, NewTask } from "./message.js";
import { type Row, RowBuilder, type TaskRow } from "./row.js";
import type { Session } from "./session.js";
import { BATCH_TABLE, Insert, TABLES } from "./statement.js";
import { Takeover } from "./takeover.js";
import { isUnique, sortUnique, withoutDuplicates } from "./unique.js";

const LOOKUP_GRANT = "grant SELECT on the table: outrider migrate grants --with task-lookup";
const BATCH_GRANT = "grant the privileges for batches: outrider migrate grants --with batches";

/** Announces the rows of each successful call to the recorders of tests. */
export const enqueued = channel("outrider:enqueued");

export interface Enqueued {
  outbox: object;
  schema: string | undefined;
  rows: readonly Row[];
  /** Set if the call has changed the task with the key of its one row. */
  change?: Call;
}

/**
 * Writes events and tasks in the caller's transaction. It holds no connection, so one instance can serve an application.
 *
 * @typeParam Tasks maps task types to payload types
 */
export class Outbox<Tasks = AnyTasks> {
  private readonly config: Config;

  constructor(options: OutboxOptions = {}) {
    this.config = configure(options);
  }

  /**
   * Enqueues an event, and returns its ID.
   *
   * @throws ValidationError before any SQL runs
   * @throws TransactionRequiredError if `tx` is not an open transaction
   * @throws DatabaseError if the statement fails
   */
  enqueue(tx: Transaction, event: NewEvent): Promise<string>;
  /** Enqueues events in order, and returns their IDs. One statement holds up to 65,535 parameters and 8 MiB (MySQL: 4 MiB). */
  enqueue(tx: Transaction, events: readonly NewEvent[]): Promise<string[]>;
  async enqueue(tx: Transaction, input: NewEvent | readonly NewEvent[]): Promise<string | string[]> {
    if (!isBatch(input)) {
      const row = new RowBuilder(this.config, "event", 0).event(input);
      await this.write(tx, "event", [row]);
      return row.content.id;
    }
    const rows = Array.from(input, (event, i) => new RowBuilder(this.config, "event", i).event(event));
    await this.write(tx, "event", rows);
    return rows.map((row) => row.content.id);
  }

  /**
   * Enqueues a task, and returns false if its `uniqueKey` is taken. If an open transaction has
   * taken the key, the call waits for that transaction. It throws the same errors as `enqueue`.
   */
  enqueueTask(tx: Transaction, task: NewTask<Tasks>): Promise<boolean>;
  /** Enqueues tasks, and returns how many were added. */
  enqueueTask(tx: Transaction, tasks: readonly NewTask<Tasks>[]): Promise<number>;
  async enqueueTask(tx: Transaction, input: NewTask<Tasks> | readonly NewTask<Tasks>[]): Promise<boolean | number> {
    const rows = Array.from(isBatch(input) ? input : [input], (task, i) => new RowBuilder(this.config, "task", i).task(task));
    const added = await this.write(tx, "task", rows);
    return isBatch(input) ? added : added === 1;
  }

  /**
   * Discards a waiting or failed task, and frees its key. Returns false if there is none. A running task is left alone,
   * unless it has a replacement: then the worker asks the handler to stop, and discards the replacement.
   * A failed task is found only with the privilege of `findTaskByKey`.
   */
  async cancelTask(tx: Transaction, type: keyof Tasks & string, uniqueKey: string): Promise<boolean> {
    return this.change(tx, "cancel", new RowBuilder(this.config, "task", 0).keyedTask({ type, uniqueKey }));
  }

  /**
   * Like `cancelTask`, but also asks a running task to stop, without waiting for it. If its handler then fails, the task is canceled;
   * if it succeeds, the task is complete. Returns false if no waiting, running or failed task has the type and key.
   */
  async stopTaskByKey(tx: Transaction, type: keyof Tasks & string, uniqueKey: string): Promise<boolean> {
    return this.change(tx, "stop", new RowBuilder(this.config, "task", 0).keyedTask({ type, uniqueKey }));
  }

  /** Like `stopTaskByKey`, for the task that `findTask` returns. It also needs that call's privilege. */
  async stopTask(tx: Transaction, id: string): Promise<boolean> {
    const checked = lookupId(id);
    try {
      return checked !== undefined && (await stopById(this.config, sessionOf(tx), checked));
    } catch (error) {
      if (error instanceof OutriderError) throw error;
      throw explain("stop a task in", { set: "tasks", name: TABLES.task, schema: this.config.schema }, error, LOOKUP_GRANT);
    }
  }

  /** Sets the time of a waiting task or a replacement, by default to now. Returns false if there is none. */
  async moveTask(tx: Transaction, type: keyof Tasks & string, uniqueKey: string, to: Due = {}): Promise<boolean> {
    return this.change(tx, "move", new RowBuilder(this.config, "task", 0).movedTask(type, uniqueKey, to));
  }

  /**
   * Enqueues a task in place of the one with its type and `uniqueKey`, or after it if that one is running.
   * Returns false only if a finished task with `once` holds the key.
   */
  async replaceTask(tx: Transaction, task: NewTask<Tasks> & { uniqueKey: string }): Promise<boolean> {
    return this.change(tx, "replace", new RowBuilder(this.config, "task", 0).keyedTask(task));
  }

  /**
   * Returns the status of the task with an ID, or of the newest one if several have it. Returns undefined if `id` is not a UUID,
   * or if there is no such task, as after retention has deleted it or `replaceTask` has overwritten it.
   * It needs no transaction, but the privilege that `outrider migrate grants --with task-lookup` prints.
   *
   * @throws DatabaseError if the query fails
   */
  async findTask(db: Queryable, id: string): Promise<TaskStatus | undefined> {
    const checked = lookupId(id);
    return checked === undefined ? undefined : this.lookUp(db, checked);
  }

  /** Like `findTask`, for the task that holds a key: while it waits or runs, and with `once` also afterwards. Otherwise, for the newest task that had the key, if it has failed. */
  async findTaskByKey(db: Queryable, type: keyof Tasks & string, uniqueKey: string): Promise<TaskStatus | undefined> {
    return this.lookUp(db, new RowBuilder(this.config, "task", 0).keyedTask({ type, uniqueKey }));
  }

  /**
   * Creates a batch with its members, and returns how many were added. A batch without members completes after the commit.
   * If `parent` is canceled, nothing is added. The calls for batches need the privileges that `outrider migrate grants --with batches` prints.
   *
   * @throws BatchExistsError if the name is in use
   * @throws BatchClosedError if `parent` has completed or does not exist
   * @throws UniqueKeyTakenError if another task holds a member's `uniqueKey`
   */
  async addBatch(tx: Transaction, name: string, members: readonly NewTask<Tasks>[], options: BatchOptions<Tasks> = {}): Promise<number> {
    return this.addMembers(tx, newBatch(this.config, name, members, options as BatchOptions));
  }

  /**
   * Adds members to an open batch, and returns how many were new. Nothing is added to a canceled batch. The batch is locked until the transaction ends.
   * A member's handler can call it before it returns. That handler can run twice, so each member needs a `memberKey`.
   *
   * @throws BatchClosedError if the batch has completed or does not exist
   * @throws UniqueKeyTakenError if another task holds a member's `uniqueKey`
   */
  async addToBatch(tx: Transaction, name: string, members: readonly (NewTask<Tasks> & { memberKey: string })[]): Promise<number> {
    return this.addMembers(tx, newMembers(this.config, name, members));
  }

  /** Counts a batch's members by state, or returns undefined if there is no such batch. It needs no transaction. */
  async findBatch(db: Queryable, name: string): Promise<BatchStatus | undefined> {
    return this.withBatch(db, batchName(name), (batch) => batch.find());
  }

  /**
   * Cancels a batch, the task that follows it and later additions, and asks the running members to stop.
   * For a completed batch, it is `stopTask` for the task that follows. Returns false if there was nothing to cancel.
   */
  async cancelBatch(tx: Transaction, name: string): Promise<boolean> {
    return this.withBatch(tx, batchName(name), (batch) => batch.cancel());
  }

  /** Writes a checked batch, or further members of one. */
  protected async addMembers(tx: Transaction, addition: Addition): Promise<number> {
    const added = await this.withBatch(tx, addition.name, (batch, session) => batch.add(addition, (rows) => this.insert(session, "task", rows)));
    const follower = addition.creates?.follower;
    if (enqueued.hasSubscribers) enqueued.publish({ outbox: this, schema: this.config.schema, rows: addition.members.concat(follower ?? []) } satisfies Enqueued);
    return added;
  }

  private async withBatch<T>(db: Queryable, name: string, call: (batch: BatchStatements, session: Session) => Promise<T>): Promise<T> {
    const { config } = this;
    const session = sessionOf(db);
    checkDialect(config, session.dialect);
    try {
      return await call(new BatchStatements(config, session, name), session);
    } catch (error) {
      if (error instanceof OutriderError) throw error;
      throw explain("access", { set: "tasks", name: BATCH_TABLE, schema: config.schema }, error, BATCH_GRANT);
    }
  }

  /** Reads the task with a checked ID or key. */
  protected async lookUp(db: Queryable, lookup: Lookup): Promise<TaskStatus | undefined> {
    const { config } = this;
    try {
      return await readStatus(config, sessionOf(db), lookup);
    } catch (error) {
      if (error instanceof OutriderError) throw error;
      throw explain("find a task in", { set: "tasks", name: TABLES.task, schema: config.schema }, error, LOOKUP_GRANT);
    }
  }

  /** Applies a call to the task that holds the key of a checked row. */
  protected async change(tx: Transaction, call: Call, row: TaskRow): Promise<boolean> {
    const { config } = this;
    const session = sessionOf(tx);
    checkDialect(config, session.dialect);
    let changed: boolean;
    try {
      changed = await new Change(config, session, call, row).run();
      if (!changed && (call === "cancel" || call === "stop")) changed = await cancelFailed(config, session, row);
    } catch (error) {
      if (error instanceof OutriderError) throw error;
      throw explain(`${call} a task in`, { set: "tasks", name: TABLES.task, schema: config.schema }, error);
    }
    if (changed && enqueued.hasSubscribers) enqueued.publish({ outbox: this, schema: config.schema, rows: [row], change: call } satisfies Enqueued);
    return changed;
  }

  /** Inserts checked rows, and returns how many were new. */
  protected async write(tx: Transaction, kind: Row["kind"], rows: readonly Row[]): Promise<number> {
    const { config } = this;
    const session = sessionOf(tx);
    checkDialect(config, session.dialect);
    let added: number;
    try {
      added = await this.insert(session, kind, rows);
    } catch (error) {
      if (error instanceof OutriderError) throw error;
      throw explain("insert into", { set: kind === "event" ? "stream" : "tasks", name: TABLES[kind], schema: config.schema }, error);
    }
    if (enqueued.hasSubscribers) enqueued.publish({ outbox: this, schema: config.schema, rows } satisfies Enqueued);
    return added;
  }

  private async insert(session: Session, kind: Row["kind"], rows: readonly Row[]): Promise<number> {
    const { config } = this;
    let added = 0;
    const insertAll = async (batch: readonly Row[]): Promise<void> => {
      for (const insert of Insert.split(config, session, kind, batch)) {
        session.requireTransaction();
        added += insert.added(await session.execute(insert.sql, insert.parameters));
      }
    };
    if (rows.length === 0) session.requireTransaction();
    if (!rows.some(isUnique)) await insertAll(rows);
    else if (session.dialect === "postgres") await insertAll(sortUnique(rows));
    else for await (const batch of withoutDuplicates(config, session, sortUnique(rows))) await insertAll(batch);
    if (kind === "task" && added < rows.length) added += await new Takeover(config, session).storeDropped(rows);
    return added;
  }
}

function isBatch<T>(input: T | readonly T[]): input is readonly T[] {
  return Array.isArray(input);
}
