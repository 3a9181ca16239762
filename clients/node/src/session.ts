import type { Dialect } from "./config.js";
import { TransactionRequiredError } from "./errors.js";

export type Parameter = string | bigint | boolean | Buffer | null;

/** Runs statements through one of the supported libraries. */
export interface Session {
  readonly dialect: Dialect;
  readonly maxParameters: number;
  /**
   * Throws TransactionRequiredError if the library shows that no transaction is open.
   * Call `execute` without yielding, or the caller's ROLLBACK can overtake the statement.
   */
  requireTransaction(): void;
  /** Like `requireTransaction`, but first waits for the statements that are already queued. */
  confirmTransaction?(): Promise<void>;
  /** Returns the number of affected rows. Throws TransactionRequiredError if a statement queued earlier ends the transaction. */
  execute(sql: string, parameters: Parameter[]): Promise<number>;
  select(sql: string, parameters: Parameter[]): Promise<unknown[]>;
}

/** The protocols of PostgreSQL and MySQL count parameters in 16 bits. */
export const MAX_PARAMETERS = 65535;

export function notATransaction(found: string, remedy: string): TransactionRequiredError {
  return new TransactionRequiredError(`outrider: a transaction is required, but the argument is ${found}; ${remedy}`);
}

export function transactionEnded(): TransactionRequiredError {
  return new TransactionRequiredError("outrider: the connection had no open transaction when the statement was due; await each call between BEGIN and COMMIT or ROLLBACK");
}

/** A statement was committed by itself, because the connection had no transaction. */
export class AutocommitError extends TransactionRequiredError {
  constructor() {
    super("outrider: the connection had no open transaction, so the statement was committed by itself; await each call between BEGIN and COMMIT or ROLLBACK");
  }
}

/**
 * Converts strings to bytes for MySQL. Drivers that interpolate parameters write bytes as hexadecimal
 * literals, which depend on neither NO_BACKSLASH_ESCAPES nor the connection's character set.
 */
export function portable(dialect: Dialect, parameters: Parameter[]): Parameter[] {
  return dialect === "mysql" ? parameters.map((value) => (typeof value === "string" ? Buffer.from(value) : value)) : parameters;
}

/** Passes JSON parameters as text. A driver that encodes by the parameter's type, such as postgres.js, would encode them again. */
export function portableSql(sql: string): string {
  return sql.replace(/(\$\d+)::json/g, "$1::text::json");
}

/** Restores the snake case of column names, which a driver such as postgres.js can change to camel, Pascal or kebab case. */
export function portableRows(rows: unknown[]): unknown[] {
  const restore = (name: string): string => name.replace(/-|(?<=[a-z])(?=[A-Z])/g, "_").toLowerCase();
  return rows.map((row) => Object.fromEntries(Object.entries(row as Record<string, unknown>).map(([name, value]) => [restore(name), value])));
}
