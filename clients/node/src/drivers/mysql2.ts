import { TransactionRequiredError } from "../errors.js";
import { MAX_PARAMETERS, notATransaction, type Parameter, portable, type Session } from "../session.js";

export interface Mysql2Connection {
  query(options: { sql: string; rowsAsArray: boolean; nestTables: boolean }, parameters: Parameter[]): Promise<[unknown, unknown]>;
  /** Only the callback API has this method. */
  promise?(): Mysql2Connection;
  /** Only a pool has this method. */
  getConnection?: unknown;
  /** Older versions of mysql2 do not record the status. */
  connection?: { serverStatus?: number };
}

const IN_TRANSACTION = 1;
const AUTOCOMMIT = 2;

function autocommits(status: number | undefined): boolean {
  return status !== undefined && (status & (IN_TRANSACTION | AUTOCOMMIT)) === AUTOCOMMIT;
}

/** A statement was committed by itself, because the connection had no transaction. */
export class AutocommitError extends TransactionRequiredError {
  constructor() {
    super("outrider: the mysql2 connection had no open transaction, so the statement was committed by itself; first await connection.beginTransaction()");
  }
}

/** Returns the number of affected rows from the result of a write. Throws AutocommitError. */
export function affectedRows(header: unknown): number {
  const result = header as { affectedRows: number; serverStatus?: number };
  if (autocommits(result.serverStatus)) throw new AutocommitError();
  return result.affectedRows;
}

/** Uses the text protocol, because each batch size would occupy another prepared statement on the server. */
export class Mysql2Session implements Session {
  readonly dialect = "mysql";
  readonly maxParameters = MAX_PARAMETERS;
  private readonly connection: Mysql2Connection;

  constructor(connection: Mysql2Connection) {
    this.connection = connection.promise?.() ?? connection;
  }

  requireTransaction(): void {
    if (this.connection.getConnection) throw notATransaction("a mysql2 pool", "pass the connection from pool.getConnection() on which you began the transaction");
    if (autocommits(this.connection.connection?.serverStatus)) {
      throw notATransaction("a mysql2 connection without an open transaction", "first await connection.beginTransaction()");
    }
  }

  async execute(sql: string, parameters: Parameter[]): Promise<number> {
    return affectedRows((await this.query(sql, parameters))[0]);
  }

  async select(sql: string, parameters: Parameter[]): Promise<unknown[]> {
    return (await this.query(sql, parameters))[0] as unknown[];
  }

  private query(sql: string, parameters: Parameter[]): Promise<[unknown, unknown]> {
    return this.connection.query({ sql, rowsAsArray: false, nestTables: false }, portable("mysql", parameters));
  }
}
