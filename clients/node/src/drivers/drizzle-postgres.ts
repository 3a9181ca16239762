import { MAX_PARAMETERS, type Parameter, type Session, transactionEnded } from "../session.js";

/** A connection of Drizzle's own PostgreSQL driver, drizzle-orm/postgres. `query` queues its statement without yielding. */
export interface DrizzleConnection {
  query(sql: string, parameters: Parameter[], options: { mode: "object" }): Promise<{ rowCount: number | null; rows: unknown[] }>;
  /** The server's last report, which does not reflect a queued ROLLBACK. */
  inTransaction: boolean;
  /** Set while the callback of a transaction runs, and cleared before its COMMIT or ROLLBACK is queued. */
  txRoot?: unknown;
}

/** The driver passes the connection itself to a transaction, and accepts statements on it after the transaction has ended. */
export class DrizzleConnectionSession implements Session {
  readonly dialect = "postgres";
  readonly maxParameters = MAX_PARAMETERS;

  constructor(private readonly connection: DrizzleConnection) {}

  requireTransaction(): void {
    if (!this.connection.txRoot || !this.connection.inTransaction) throw transactionEnded();
  }

  confirmTransaction(): Promise<void> {
    this.requireTransaction(); // it needs no round trip, because txRoot already reflects a queued ROLLBACK
    return Promise.resolve();
  }

  async execute(sql: string, parameters: Parameter[]): Promise<number> {
    return (await this.connection.query(sql, parameters, { mode: "object" })).rowCount ?? 0;
  }

  async select(sql: string, parameters: Parameter[]): Promise<unknown[]> {
    return (await this.connection.query(sql, parameters, { mode: "object" })).rows;
  }
}
