import { type Config, qualifier, quote } from "./config.js";
import { errorCode } from "./explain.js";
import type { Row } from "./row.js";
import type { Session } from "./session.js";
import { TABLES } from "./statement.js";

const MAX_LOOKUP = 100;

/** Returns the values of task_type and unique_now, or nothing for a row without a unique key. */
export function indexKey(row: Row): string[] {
  return row.kind === "task" && row.uniqueKey !== null ? [row.content.type, `${row.uniqueKey}.`] : [];
}

export function isUnique(row: Row): boolean {
  return row.kind === "task" && row.uniqueKey !== null;
}

/** Sorts the tasks that have a unique key into the order in which all clients lock them. The others keep their positions. */
export function sortUnique(rows: readonly Row[]): Row[] {
  const sorted = rows
    .filter(isUnique)
    .map((row) => ({ row, key: Buffer.from(indexKey(row).join("\0")) }))
    .sort((a, b) => a.key.compare(b.key));
  let next = 0;
  return rows.map((row) => (isUnique(row) ? (sorted[next++]?.row ?? row) : row));
}

/**
 * Counts the known duplicates among sorted tasks by primary key, and yields the other tasks for insertion.
 * Under MySQL's REPEATABLE READ, an INSERT of a duplicate would lock the end of the table until the transaction ends.
 */
export async function* withoutDuplicates(config: Config, session: Session, rows: readonly Row[]): AsyncGenerator<readonly Row[]> {
  const table = qualifier("mysql", config.schema) + quote("mysql", TABLES.task);
  for (const group of groups(rows)) {
    let next = 0;
    for (const { position, id } of await find(session, table, group)) {
      yield group.slice(next, position); // locks the earlier keys first
      session.requireTransaction();
      // No row changes if the task has released its key since the transaction's snapshot.
      next = position + (await session.execute(`UPDATE ${table} SET asked = asked + 1 WHERE id = ? AND unique_now IS NOT NULL`, [id]));
    }
    yield group.slice(next);
  }
}

/** Yields the tasks of each lookup. A group ends before a repeated key, which the next lookup then finds. */
function* groups(rows: readonly Row[]): Generator<readonly Row[]> {
  let start = 0;
  let previous: string | undefined;
  for (const [i, row] of rows.entries()) {
    const key = indexKey(row).join("\0");
    if (i - start === MAX_LOOKUP || key === previous) {
      yield rows.slice(start, i);
      start = i;
    }
    if (key) previous = key;
  }
  yield rows.slice(start);
}

/** Finds the tasks that hold the keys of rows, without locking them. */
async function find(session: Session, table: string, rows: readonly Row[]): Promise<{ position: number; id: bigint }[]> {
  // The comment disables the lookup on MariaDB 11.6.2 and later, where a snapshot makes concurrent updates fail.
  const from = `FROM ${table} WHERE task_type = ? AND unique_now = ? /*M!110602 AND FALSE */`;
  const sql = rows.flatMap((row, i) => (isUnique(row) ? [`SELECT ${i} AS n, id ${from}`] : [])).join(" UNION ALL ");
  if (!sql) return [];
  session.requireTransaction();
  try {
    const found = (await session.select(sql, rows.flatMap(indexKey))) as Record<"n" | "id", number | string | bigint>[];
    return found.map(({ n, id }) => ({ position: Number(n), id: BigInt(id) })).sort((a, b) => a.position - b.position);
  } catch (error) {
    if (selectDenied(error)) return [];
    throw error;
  }
}

/** Reports whether a user of MySQL lacks SELECT. The transaction remains usable. */
export function selectDenied(error: unknown): boolean {
  return ["1142", "1143"].includes(errorCode(error) ?? "");
}
