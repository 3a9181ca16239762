import type { Dialect } from "../config.js";
import { OutriderError } from "../errors.js";
import { MAX_PARAMETERS, notATransaction, type Parameter, portable, portableRows, portableSql, type Session } from "../session.js";
import { type KyselyConnection, type KyselyResult, rawQuery, TransactionGuard } from "./kysely-guard.js";

export interface KyselyDatabase {
  isTransaction: boolean;
  getExecutor(): { adapter: object; provideConnection<T>(consumer: (connection: KyselyConnection) => Promise<T>): Promise<T> };
  selectFrom(table: string): { where(column: string, operator: "=", value: number): { compile(): { sql: string } } };
}

const dialects = new WeakMap<object, Dialect>();

/** Identifies the dialect by the SQL that it compiles, because class names do not survive minification. */
function dialectOf(db: KyselyDatabase): Dialect {
  const { adapter } = db.getExecutor();
  let dialect = dialects.get(adapter);
  if (!dialect) {
    const { sql } = db.selectFrom("t").where("c", "=", 1).compile();
    if (!sql.includes("$1") && !sql.includes("`")) throw new OutriderError("outrider: only Kysely's PostgreSQL and MySQL dialects are supported");
    dialect = sql.includes("$1") ? "postgres" : "mysql";
    dialects.set(adapter, dialect);
  }
  return dialect;
}

export class KyselySession implements Session {
  readonly dialect: Dialect;
  readonly maxParameters = MAX_PARAMETERS;
  private readonly guard = new TransactionGuard();

  constructor(private readonly db: KyselyDatabase) {
    this.dialect = dialectOf(db);
  }

  requireTransaction(): void {
    if (!this.db.isTransaction) throw notATransaction("a Kysely instance", "pass the trx of db.transaction().execute(async (trx) => ...)");
  }

  confirmTransaction(): Promise<void> {
    return this.withConnection(() => Promise.resolve());
  }

  async execute(sql: string, parameters: Parameter[]): Promise<number> {
    const { numAffectedRows } = await this.run(sql, parameters);
    if (numAffectedRows === undefined) throw new OutriderError("outrider: this Kysely dialect reports no row count; roll back, and use pg or mysql2");
    return Number(numAffectedRows);
  }

  async select(sql: string, parameters: Parameter[]): Promise<unknown[]> {
    return portableRows((await this.run(sql, parameters)).rows);
  }

  private run(sql: string, parameters: Parameter[]): Promise<KyselyResult> {
    return this.withConnection((connection) => connection.executeQuery(rawQuery(portableSql(sql), portable(this.dialect, parameters))));
  }

  private withConnection<T>(work: (connection: KyselyConnection) => Promise<T>): Promise<T> {
    return this.db.getExecutor().provideConnection((connection) => (this.db.isTransaction ? this.guard.run(connection, work) : work(connection)));
  }
}
