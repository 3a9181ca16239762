import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { isDeepStrictEqual } from "node:util";
import { qualifier } from "../config.js";
import { sessionOf } from "../drivers/index.js";
import { enqueued, type Enqueued, type Outbox } from "../outbox.js";
import type { Row } from "../row.js";
import { idParameter, TABLES } from "../statement.js";
import { indexKey } from "../unique.js";
import { assertOne, type Expected, storedEvent, type StoredEvent, storedTask, type StoredTask } from "./stored.js";

const IDS_PER_QUERY = 1000;

/**
 * Lists what an Outbox has enqueued since `record` was called, provided that the rows exist in the database.
 * Rows that were rolled back, and duplicate, replaced and canceled tasks, are therefore absent.
 *
 * The argument `db` is the open transaction, or a pool or database object to see only committed rows.
 */
export class Recording {
  private readonly calls: Enqueued[] = [];
  private readonly listener: (message: unknown) => void;

  constructor(outbox: object) {
    this.listener = (message) => {
      const call = message as Enqueued;
      if (call.outbox === outbox) this.calls.push(call);
    };
    subscribe(enqueued.name, this.listener);
  }

  async events(db: object): Promise<StoredEvent[]> {
    return (await this.existing(db, "event")).flatMap((row) => (row.kind === "event" ? [storedEvent(row)] : []));
  }

  async tasks(db: object): Promise<StoredTask[]> {
    return (await this.existing(db, "task")).flatMap((row) => (row.kind === "task" ? [storedTask(row)] : []));
  }

  /** Returns the event that matches. Throws unless exactly one does. */
  async assertEvent(db: object, expected: Expected<StoredEvent>): Promise<StoredEvent> {
    return assertOne("event", await this.events(db), expected);
  }

  /** Returns the task that matches. Throws unless exactly one does. */
  async assertTask(db: object, expected: Expected<StoredTask>): Promise<StoredTask> {
    return assertOne("task", await this.tasks(db), expected);
  }

  /** Ends the recording. What it has recorded remains readable. */
  stop(): void {
    unsubscribe(enqueued.name, this.listener);
  }

  /** Returns the enqueued rows, with the times that later calls have moved them to. */
  private rows(): Row[] {
    let rows: Row[] = [];
    for (const call of this.calls) {
      for (const row of call.rows) {
        if (call.change === "move") rows = rows.map((earlier) => moved(earlier, row));
        else if (call.change !== "cancel" && call.change !== "stop") rows.push(row);
      }
    }
    return rows;
  }

  private async existing(db: object, kind: Row["kind"]): Promise<Row[]> {
    const session = sessionOf(db);
    const { dialect } = session;
    const rows = this.rows().filter((row) => row.kind === kind);
    const ids = [...new Set(rows.map((row) => row.content.id))];
    const table = qualifier(dialect, this.calls[0]?.schema) + TABLES[kind];
    const text = dialect === "mysql" ? `lower(hex(${kind}_id))` : `replace(${kind}_id::text, '-', '')`;
    const wanted = kind === "task" ? " and status <> 'DISCARDED'" : "";
    const counts = new Map<string, number>();
    for (let start = 0; start < ids.length; start += IDS_PER_QUERY) {
      const parameters = ids.slice(start, start + IDS_PER_QUERY).map((id) => idParameter(dialect, id));
      const list = parameters.map((_id, i) => (dialect === "mysql" ? "?" : `$${i + 1}::uuid`)).join(", ");
      // The prefix prevents plugins from parsing an ID as a number.
      const found = await session.select(`select concat('x', ${text}) as found from ${table} where ${kind}_id in (${list})${wanted}`, parameters);
      for (const { found: key } of found as { found: string }[]) counts.set(key, (counts.get(key) ?? 0) + 1);
    }
    // An ID can recur, as in a retried transaction. The latest calls account for the rows that exist.
    const exists = (row: Row): boolean => {
      const key = `x${row.content.id.replaceAll("-", "")}`;
      const count = counts.get(key) ?? 0;
      counts.set(key, count - 1);
      return count > 0;
    };
    return rows.reverse().filter(exists).reverse();
  }
}

function moved(row: Row, to: Row): Row {
  const { delayMicros, availableAt } = to.content;
  return isDeepStrictEqual(indexKey(row), indexKey(to)) ? { ...row, content: { ...row.content, delayMicros, availableAt } } : row;
}

/** Starts to record what an Outbox enqueues. Call `stop` after the test. */
export function record<Tasks>(outbox: Outbox<Tasks>): Recording {
  return new Recording(outbox);
}
