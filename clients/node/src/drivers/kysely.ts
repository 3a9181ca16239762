import type { Dialect } from "../config.js";
import { OutriderError } from "../errors.js";
import { MAX_PARAMETERS, notATransaction, type Parameter, portable, type Session } from "../session.js";

export interface KyselyDatabase {
  isTransaction: boolean;
  getExecutor(): { adapter: object };
  selectFrom(table: string): { where(column: string, operator: "=", value: number): { compile(): { sql: string } } };
  executeQuery(query: { sql: string; parameters: Parameter[]; query: object; queryId: object }): Promise<{ numAffectedRows?: bigint; rows: unknown[] }>;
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

  constructor(private readonly db: KyselyDatabase) {
    this.dialect = dialectOf(db);
  }

  requireTransaction(): void {
    if (!this.db.isTransaction) throw notATransaction("a Kysely instance", "pass the trx of db.transaction().execute(async (trx) => ...)");
  }

  async execute(sql: string, parameters: Parameter[]): Promise<number> {
    const { numAffectedRows } = await this.run(sql, parameters);
    if (numAffectedRows === undefined) throw new OutriderError("outrider: this Kysely dialect reports no row count; roll back, and use pg or mysql2");
    return Number(numAffectedRows);
  }

  async select(sql: string, parameters: Parameter[]): Promise<unknown[]> {
    return (await this.run(sql, parameters)).rows;
  }

  /** Builds the equivalent of CompiledQuery.raw, so that this package need not import kysely. */
  private run(sql: string, parameters: Parameter[]): ReturnType<KyselyDatabase["executeQuery"]> {
    const query = { kind: "RawNode", sqlFragments: [sql], parameters: [] };
    return this.db.executeQuery({ sql, parameters: portable(this.dialect, parameters), query, queryId: { queryId: "outrider" } });
  }
}
