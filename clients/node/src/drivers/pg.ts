import type { EventEmitter } from "node:events";
import { AutocommitError, MAX_PARAMETERS, notATransaction, type Parameter, type Session, transactionEnded } from "../session.js";

interface Result {
  rowCount: number | null;
  rows: unknown[];
}

/** pg calls `submit` when the query reaches the head of its queue. A returned error fails the query, which is not sent. */
interface Query {
  submit(connection: unknown): Error | null;
}

type QueryClass = new (sql: string, parameters: Parameter[], callback: (error: Error | null, result: Result) => void) => Query;

export interface PgClient {
  query(sql: string, parameters?: Parameter[]): Promise<Result>;
  query(query: Query): unknown;
  getTransactionStatus?(): string | null;
  connection?: EventEmitter;
  /** False while a statement is in flight. */
  readyForQuery?: boolean;
  /** Only a pool has this property. */
  totalCount?: number;
}

const IDLE = "I";

/** The last status of each client whose version of pg has no getTransactionStatus. */
const statuses = new WeakMap<PgClient, string | undefined>();

export class PgSession implements Session {
  readonly dialect = "postgres";
  readonly maxParameters = MAX_PARAMETERS;

  constructor(private readonly client: PgClient) {}

  requireTransaction(): void {
    const { client } = this;
    if (client.totalCount !== undefined) throw notATransaction("a pg pool", "pass the client from pool.connect() on which you ran BEGIN");
    if (!client.getTransactionStatus && client.connection && !statuses.has(client)) {
      statuses.set(client, undefined);
      // This listener must precede pg's own, which submits the next query.
      client.connection.prependListener("readyForQuery", ({ status }: { status: string }) => statuses.set(client, status));
      // The empty query obtains the first status. If it fails, so does the statement that follows it.
      if (client.readyForQuery) client.query("").catch(() => undefined);
    }
    if (this.outsideTransaction()) throw notATransaction("a pg client without an open transaction", 'first await client.query("begin")');
  }

  async confirmTransaction(): Promise<void> {
    if (this.client.readyForQuery === false) await this.queue("", []);
    this.requireTransaction();
  }

  async execute(sql: string, parameters: Parameter[]): Promise<number> {
    return (await (this.client.readyForQuery === false ? this.queue(sql, parameters) : this.client.query(sql, parameters))).rowCount ?? 0;
  }

  async select(sql: string, parameters: Parameter[]): Promise<unknown[]> {
    return (await this.client.query(sql, parameters)).rows;
  }

  private outsideTransaction(): boolean {
    return (this.client.getTransactionStatus?.() ?? statuses.get(this.client)) === IDLE;
  }

  /** Queues a statement behind others, and withdraws it if they end the transaction. */
  private queue(sql: string, parameters: Parameter[]): Promise<Result> {
    const { client } = this;
    const { Query } = client.constructor as { Query?: QueryClass };
    if (!Query) return client.query(sql, parameters);
    return new Promise((resolve, reject) => {
      const query = new Query(sql, parameters, (error, result) => {
        if (error) reject(error);
        // In pipeline mode, pg submits a query before the earlier ones have completed.
        else if (this.outsideTransaction()) reject(sql ? new AutocommitError() : transactionEnded());
        else resolve(result);
      });
      const submit = query.submit.bind(query);
      query.submit = (connection) => (this.outsideTransaction() ? transactionEnded() : submit(connection));
      client.query(query);
    });
  }
}
