import { notATransaction, type Session } from "../session.js";
import { type DrizzleConnection, DrizzleConnectionSession } from "./drizzle-postgres.js";
import { type DrizzleDatabase, drizzleDialect, DrizzleSession } from "./drizzle.js";
import { type KyselyDatabase, KyselySession } from "./kysely.js";
import { type Mysql2Connection, Mysql2Session } from "./mysql2.js";
import { type PgClient, PgSession } from "./pg.js";
import { type PrismaClient, PrismaSession } from "./prisma.js";

/**
 * A pg client or a mysql2 connection with an open transaction, or a transaction of Drizzle, Kysely or Prisma 7.
 * The types are structural, so that none of these libraries has to be installed.
 */
export type Transaction =
  | { query: unknown; escapeIdentifier: unknown }
  | { query: unknown; beginTransaction: unknown }
  | { execute: unknown; transaction: unknown }
  | { executeQuery: unknown; isTransaction: boolean }
  | { $executeRawUnsafe: unknown };

/** A transaction, or a pool, connection or database object of the same libraries. */
export type Queryable = Transaction | { query: unknown; totalCount: number } | { query: unknown; getConnection: unknown };

/** Returns the session for an object of a supported library, which need not be a transaction. */
export function sessionOf(db: unknown): Session {
  const session = typeof db === "object" && db !== null ? detect(db) : undefined;
  if (!session) throw notATransaction("not an object of a supported library", "pass a transaction of pg, mysql2, Drizzle, Kysely or Prisma 7, or for TypeORM, await manager.queryRunner.connect(), or for Knex, await trx.client.acquireConnection()");
  return session;
}

function detect(db: object): Session | undefined {
  const has = (method: string): boolean => typeof Reflect.get(db, method) === "function";
  if (has("$executeRawUnsafe")) return new PrismaSession(db as PrismaClient);
  if (has("executeQuery") && "isTransaction" in db) return new KyselySession(db as KyselyDatabase);
  if (has("query") && (has("escapeIdentifier") || "totalCount" in db)) return new PgSession(db as PgClient);
  if (has("query") && (has("unprepare") || has("getConnection"))) return new Mysql2Session(db as Mysql2Connection);
  const dialect = drizzleDialect(db);
  if (!dialect) return undefined;
  const drizzle = db as DrizzleDatabase;
  const client = drizzle.session?.client;
  const driver = client && "txStatus" in client ? new DrizzleConnectionSession(client as unknown as DrizzleConnection) : client && detect(client);
  return new DrizzleSession(drizzle, dialect, driver);
}
