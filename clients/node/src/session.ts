import type { Dialect } from "./config.js";
import { TransactionRequiredError } from "./errors.js";

export type Parameter = string | bigint | boolean | Buffer | null;

/** Runs statements through one of the supported libraries. */
export interface Session {
  readonly dialect: Dialect;
  readonly maxParameters: number;
  /** Throws TransactionRequiredError if the library shows that no transaction is open. */
  requireTransaction(): Promise<void> | void;
  /** Returns the number of affected rows. */
  execute(sql: string, parameters: Parameter[]): Promise<number>;
  select(sql: string, parameters: Parameter[]): Promise<unknown[]>;
}

/** The protocols of PostgreSQL and MySQL count parameters in 16 bits. */
export const MAX_PARAMETERS = 65535;

export function notATransaction(found: string, remedy: string): TransactionRequiredError {
  return new TransactionRequiredError(`outrider: a transaction is required, but the argument is ${found}; ${remedy}`);
}

/**
 * Converts strings to bytes for MySQL. Drivers that interpolate parameters write bytes as hexadecimal
 * literals, which depend on neither NO_BACKSLASH_ESCAPES nor the connection's character set.
 */
export function portable(dialect: Dialect, parameters: Parameter[]): Parameter[] {
  return dialect === "mysql" ? parameters.map((value) => (typeof value === "string" ? Buffer.from(value) : value)) : parameters;
}
