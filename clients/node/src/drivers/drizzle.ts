import type { Dialect } from "../config.js";
import { OutriderError } from "../errors.js";
import { MAX_PARAMETERS, notATransaction, type Parameter, portable, portableRows, portableSql, type Session } from "../session.js";
import { affectedRows } from "./mysql2.js";

export interface DrizzleDatabase {
  execute(query: { getSQL(): { toQuery(): { sql: string; params: Parameter[] } } }): Promise<unknown>;
  /** Only a transaction has this method. */
  rollback?: unknown;
  session?: { client?: object; logger?: { logQuery(sql: string, parameters: Parameter[]): void } };
}

const ENTITY_KIND = Symbol.for("drizzle:entityKind");

interface DrizzleClass {
  [ENTITY_KIND]?: string;
}

/** Returns the dialect of a Drizzle database or transaction, or undefined for any other object. */
export function drizzleDialect(db: object): Dialect | undefined {
  for (let type = db.constructor as DrizzleClass | undefined; type?.[ENTITY_KIND]; type = Object.getPrototypeOf(type) as DrizzleClass) {
    if (type[ENTITY_KIND] === "PgDatabase") return "postgres";
    if (type[ENTITY_KIND] === "MySqlDatabase") return "mysql";
  }
  return undefined;
}

/** Refuses the drivers of Bun that commit a statement which follows the ROLLBACK. They expose no state to check. */
function refuseBun(session: object | undefined): void {
  const kind = (session?.constructor as DrizzleClass | undefined)?.[ENTITY_KIND];
  if (kind === "BunMySqlSession") throw new OutriderError("outrider: Drizzle's bun-sql driver for MySQL can commit a statement after a rollback; use drizzle-orm/mysql2");
  if (kind === "BunSQLSession" && /^1\.([0-3]\.|4\.[0-3]\b)/.test(process.versions.bun ?? "")) {
    throw new OutriderError("outrider: before Bun 1.4.4, Drizzle's bun-sql driver can commit a statement after a rollback; upgrade Bun, or use drizzle-orm/node-postgres");
  }
}

export class DrizzleSession implements Session {
  readonly maxParameters = MAX_PARAMETERS;

  /** @param driver the session of the underlying connection, if its driver is supported */
  constructor(
    private readonly db: DrizzleDatabase,
    readonly dialect: Dialect,
    private readonly driver: Session | undefined,
  ) {}

  requireTransaction(): void {
    if (!this.db.rollback) throw notATransaction("a Drizzle database", "pass the tx of db.transaction(async (tx) => ...)");
    refuseBun(this.db.session);
    // Drizzle itself accepts statements on a transaction that has ended.
    this.driver?.requireTransaction();
  }

  async confirmTransaction(): Promise<void> {
    await this.driver?.confirmTransaction?.();
  }

  async execute(sql: string, parameters: Parameter[]): Promise<number> {
    // Drizzle would queue the statement later, and could not withdraw it after a ROLLBACK.
    if (this.driver) {
      this.db.session?.logger?.logQuery(sql, parameters);
      return this.driver.execute(sql, parameters);
    }
    const result = await this.run(sql, parameters);
    if (this.dialect === "mysql" && Array.isArray(result)) return affectedRows(result[0]);
    const counts = result as { rowCount?: number; affectedRows?: number; count?: number };
    const count = counts.rowCount ?? counts.affectedRows ?? counts.count;
    if (count === undefined) throw new OutriderError("outrider: this Drizzle driver reports no row count; roll back, and use pg or mysql2");
    return count;
  }

  async select(sql: string, parameters: Parameter[]): Promise<unknown[]> {
    if (this.driver) {
      this.db.session?.logger?.logQuery(sql, parameters);
      return this.driver.select(sql, parameters);
    }
    const result = await this.run(sql, parameters);
    if (!Array.isArray(result)) return portableRows((result as { rows: unknown[] }).rows);
    return portableRows((this.dialect === "mysql" ? result[0] : result) as unknown[]);
  }

  /** Passes a compiled query, so that this package need not import drizzle-orm. */
  private run(sql: string, parameters: Parameter[]): Promise<unknown> {
    const query = { sql: portableSql(sql), params: portable(this.dialect, parameters) };
    return this.db.execute({ getSQL: () => ({ toQuery: () => query }) });
  }
}
