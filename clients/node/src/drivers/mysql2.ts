import { AutocommitError, MAX_PARAMETERS, notATransaction, type Parameter, portable, type Session, transactionEnded } from "../session.js";

interface Options {
  sql: string;
  rowsAsArray: boolean;
  nestTables: boolean;
}

/** mysql2 calls `start` when the command reaches the head of its queue. If it returns null, the command has ended. */
interface Command {
  start(...args: unknown[]): unknown;
  on(event: "result", listener: (header: { serverStatus?: number }) => void): unknown;
}

/** The connection of the callback API. */
interface CoreConnection {
  query(options: Options, parameters: Parameter[], callback: (error: Error | null, header: unknown) => void): Command;
  /** Older versions of mysql2 do not record the status. */
  serverStatus?: number;
  /** The command in flight. */
  _command?: Command | null;
}

export interface Mysql2Connection {
  query(options: Options, parameters: Parameter[]): Promise<[unknown, unknown]>;
  /** Only the callback API has this method. */
  promise?(): Mysql2Connection;
  /** Only a pool has this method. */
  getConnection?: unknown;
  connection?: CoreConnection;
}

const IN_TRANSACTION = 1;
const AUTOCOMMIT = 2;
const PROBE = "do 0";

function autocommits(status: number | undefined): boolean {
  return status !== undefined && (status & (IN_TRANSACTION | AUTOCOMMIT)) === AUTOCOMMIT;
}

function options(sql: string): Options {
  return { sql, rowsAsArray: false, nestTables: false };
}

/**
 * Queues a statement behind others, and withdraws it if they end the transaction.
 * A probe precedes it, because the recorded status does not reflect the rollback after a deadlock.
 */
function queue(connection: CoreConnection, sql: string, parameters: Parameter[]): Promise<unknown> {
  return new Promise((resolve, reject) => {
    let ended = false;
    // If the probe fails, so does the statement that follows it.
    connection.query(options(PROBE), [], () => undefined).on("result", ({ serverStatus }) => (ended = autocommits(serverStatus)));
    const command = connection.query(options(sql), parameters, (error, header) => {
      if (error) reject(error);
      else resolve(header);
    });
    const start = command.start.bind(command);
    command.start = (...args) => {
      if (!ended) return start(...args);
      reject(transactionEnded());
      return null;
    };
  });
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
  /** A query has waited behind other statements, which may have ended the transaction. */
  private waited = false;

  constructor(connection: Mysql2Connection) {
    this.connection = connection.promise?.() ?? connection;
  }

  requireTransaction(): void {
    if (this.connection.getConnection) throw notATransaction("a mysql2 pool", "pass the connection from pool.getConnection() on which you began the transaction");
    if (autocommits(this.connection.connection?.serverStatus)) {
      throw notATransaction("a mysql2 connection without an open transaction", "first await connection.beginTransaction()");
    }
  }

  async confirmTransaction(): Promise<void> {
    if (this.connection.connection?._command) {
      const [header] = await this.query(PROBE, []);
      if (autocommits((header as { serverStatus?: number }).serverStatus)) throw transactionEnded();
    }
    this.requireTransaction();
  }

  async execute(sql: string, parameters: Parameter[]): Promise<number> {
    const core = this.connection.connection;
    const probe = core && (core._command ?? this.waited);
    return affectedRows(probe ? await queue(core, sql, portable("mysql", parameters)) : (await this.query(sql, parameters))[0]);
  }

  async select(sql: string, parameters: Parameter[]): Promise<unknown[]> {
    if (this.connection.connection?._command) this.waited = true;
    return (await this.query(sql, parameters))[0] as unknown[];
  }

  private query(sql: string, parameters: Parameter[]): Promise<[unknown, unknown]> {
    return this.connection.query(options(sql), portable("mysql", parameters));
  }
}
