import { type Addition, batchName, type BatchStatus } from "../batch.js";
import type { Call } from "../change.js";
import { BatchClosedError, BatchExistsError, UniqueKeyTakenError } from "../errors.js";
import { checkEntry, Inbox } from "../inbox.js";
import { type Lookup, lookupId, type TaskState, type TaskStatus } from "../lookup.js";
import type { AnyTasks } from "../message.js";
import { Outbox } from "../outbox.js";
import type { Row, TaskRow } from "../row.js";
import { assertOne, type Expected, storedEvent, type StoredEvent, storedTask, type StoredTask } from "./stored.js";

/** A batch of a FakeOutbox. It is open until it is canceled, and its members are in the outbox's `tasks`. */
export interface FakeBatch {
  then: StoredTask | undefined;
  parent: string | undefined;
  canceled: boolean;
}

/** An Outbox that keeps messages in memory. It applies the limits and unique keys, but ignores transactions and rollbacks. */
export class FakeOutbox<Tasks = AnyTasks> extends Outbox<Tasks> {
  readonly events: StoredEvent[] = [];
  readonly tasks: StoredTask[] = [];
  readonly batches = new Map<string, FakeBatch>();
  private readonly canceled: StoredTask[] = [];

  /** Returns the event that matches. Throws unless exactly one does. */
  assertEvent(expected: Expected<StoredEvent>): StoredEvent {
    return assertOne("event", this.events, expected);
  }

  /** Returns the task that matches. Throws unless exactly one does. */
  assertTask(expected: Expected<StoredTask>): StoredTask {
    return assertOne("task", this.tasks, expected);
  }

  override async stopTask(_tx: unknown, id: string): Promise<boolean> {
    const i = this.tasks.map((task) => task.id).lastIndexOf(lookupId(id) ?? "");
    if (i >= 0) this.canceled.push(...this.tasks.splice(i, 1));
    return Promise.resolve(i >= 0);
  }

  override async findBatch(_db: unknown, name: string): Promise<BatchStatus | undefined> {
    const batch = this.batches.get(batchName(name));
    if (!batch) return undefined;
    const count = (tasks: StoredTask[]): number => tasks.filter((task) => task.batch === name).length;
    const pending = count(this.tasks) + [...this.batches.values()].filter((child) => child.parent === name && !child.canceled).length;
    const canceled = count(this.canceled);
    const state = batch.canceled ? "Canceled" : "Open";
    return Promise.resolve({ state, total: pending + canceled, pending, running: 0, completed: 0, failed: 0, canceled, thenId: batch.then?.id });
  }

  override async cancelBatch(tx: unknown, name: string): Promise<boolean> {
    const batch = this.batches.get(batchName(name));
    if (!batch || batch.canceled) return false;
    batch.canceled = true;
    for (const task of this.tasks.splice(0)) (task.batch === name ? this.canceled : this.tasks).push(task);
    if (batch.then) this.canceled.push(batch.then);
    for (const [child, { parent }] of this.batches) if (parent === name) await this.cancelBatch(tx, child);
    return true;
  }

  protected override async addMembers(tx: unknown, { name, members, creates }: Addition): Promise<number> {
    const open = creates ? creates.parent : name;
    if (open !== undefined) {
      if (!this.batches.has(open)) throw new BatchClosedError(open);
      if (this.batches.get(open)?.canceled) return 0;
    }
    if (creates) {
      if (this.batches.has(name)) throw new BatchExistsError(name);
      const { follower, parent } = creates;
      this.batches.set(name, { then: follower && storedTask({ ...follower, batch: parent }), parent, canceled: false });
    }
    const known = new Set([...this.tasks, ...this.canceled].filter((task) => task.batch === name).map((task) => task.memberKey));
    const rows = members.filter(({ memberKey }) => memberKey === undefined || !known.has(memberKey));
    if ((await this.write(tx, "task", rows)) < rows.length) throw new UniqueKeyTakenError(name);
    return rows.length;
  }

  protected override write(_tx: unknown, _kind: Row["kind"], rows: readonly Row[]): Promise<number> {
    const before = this.events.length + this.tasks.length;
    for (const row of rows) {
      if (row.kind === "event") this.events.push(storedEvent(row));
      else if (!this.tasks.some((task) => task.type === row.content.type && task.uniqueKey === row.uniqueKey)) this.tasks.push(storedTask(row));
    }
    return Promise.resolve(this.events.length + this.tasks.length - before);
  }

  /** Treats every task as waiting. */
  protected override change(_tx: unknown, call: Call, row: TaskRow): Promise<boolean> {
    const given = storedTask(row);
    const i = this.tasks.findIndex((task) => task.type === given.type && task.uniqueKey === given.uniqueKey);
    const task = this.tasks[i];
    if (!task) {
      if (call === "replace") this.tasks.push(given);
    } else if (call === "cancel" || call === "stop") {
      this.canceled.push(...this.tasks.splice(i, 1));
    } else {
      this.tasks[i] = call === "move" ? { ...task, availableAt: given.availableAt } : { ...storedTask({ ...row, batch: task.batch, memberKey: task.memberKey }), once: task.once };
    }
    return Promise.resolve(task !== undefined || call === "replace");
  }

  /** Reports a task as queued, scheduled or canceled. */
  protected override lookUp(_db: unknown, lookup: Lookup): Promise<TaskStatus | undefined> {
    const matches = (task: StoredTask): boolean =>
      typeof lookup === "string" ? task.id === lookup : task.type === lookup.content.type && task.uniqueKey === lookup.uniqueKey;
    const waiting = this.tasks.filter(matches).at(-1);
    if (waiting) return Promise.resolve(statusOf(waiting, (waiting.availableAt?.getTime() ?? 0) > Date.now() ? "Scheduled" : "Queued"));
    const canceled = typeof lookup === "string" ? this.canceled.filter(matches).at(-1) : undefined;
    return Promise.resolve(canceled && statusOf(canceled, "Canceled"));
  }
}

function statusOf(task: StoredTask, state: TaskState): TaskStatus {
  return { id: task.id, state, attempts: 0, dueAt: task.availableAt, lastError: undefined, result: undefined };
}

/** An Inbox that keeps its records in memory, and ignores transactions and rollbacks. */
export class FakeInbox extends Inbox {
  private readonly handled = new Set<string>();

  override async once(_tx: unknown, consumer: string, eventId: string, work: () => unknown): Promise<boolean> {
    const key = entryKey(consumer, eventId);
    if (this.handled.has(key)) return false;
    this.handled.add(key);
    try {
      await work();
    } catch (error) {
      this.handled.delete(key);
      throw error;
    }
    return true;
  }

  override forget(_tx: unknown, consumer: string, eventId: string): Promise<void> {
    this.handled.delete(entryKey(consumer, eventId));
    return Promise.resolve();
  }
}

function entryKey(consumer: string, eventId: string): string {
  checkEntry(consumer, eventId);
  return `${consumer}\0${eventId}`;
}
