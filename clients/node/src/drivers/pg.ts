import type { EventEmitter } from "node:events";
import { MAX_PARAMETERS, notATransaction, type Parameter, type Session } from "../session.js";

export interface PgClient {
  query(sql: string, parameters?: Parameter[]): Promise<{ rowCount: number | null; rows: unknown[] }>;
  getTransactionStatus?(): string | null;
  connection?: EventEmitter;
  /** Only a pool has this property. */
  totalCount?: number;
}

/** The last status of each client whose version of pg has no getTransactionStatus. */
const statuses = new WeakMap<PgClient, string>();

export class PgSession implements Session {
  readonly dialect = "postgres";
  readonly maxParameters = MAX_PARAMETERS;

  constructor(private readonly client: PgClient) {}

  async requireTransaction(): Promise<void> {
    const { client } = this;
    if (client.totalCount !== undefined) throw notATransaction("a pg pool", "pass the client from pool.connect() on which you ran BEGIN");
    if (!client.getTransactionStatus && client.connection && !statuses.has(client)) {
      client.connection.on("readyForQuery", ({ status }: { status: string }) => statuses.set(client, status));
      await client.query(""); // obtains the first status
    }
    if ((client.getTransactionStatus?.() ?? statuses.get(client)) === "I") {
      throw notATransaction("a pg client without an open transaction", 'first await client.query("begin")');
    }
  }

  async execute(sql: string, parameters: Parameter[]): Promise<number> {
    return (await this.client.query(sql, parameters)).rowCount ?? 0;
  }

  async select(sql: string, parameters: Parameter[]): Promise<unknown[]> {
    return (await this.client.query(sql, parameters)).rows;
  }
}
