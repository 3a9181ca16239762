import { PrismaMariaDb } from "@prisma/adapter-mariadb";
import { PrismaPg } from "@prisma/adapter-pg";
import { drizzle as drizzleMysql } from "drizzle-orm/mysql2";
import { drizzle as drizzlePg } from "drizzle-orm/node-postgres";
import * as kysely from "kysely";
import { createRequire } from "node:module";
import mysql from "mysql2";
import pg from "pg";
import type { PrismaClient } from "../node_modules/.generated/postgres/index.js";
import type { Transaction } from "../src/index.js";
import type { Server } from "./database.js";

const load = createRequire(__filename);
export const olderPg = load("pg-older") as typeof pg;
export const olderMysql = load("mysql2-older") as typeof mysql;
const olderKysely = load("kysely-older") as typeof kysely;

/** A library that is connected to a database. */
export interface Library {
  /** The pool or database object, which is not a transaction. */
  root: object;
  transaction<T>(work: (tx: Transaction) => Promise<T>): Promise<T>;
  close(): Promise<void>;
}

async function manual<T>(run: (sql: string) => Promise<unknown>, work: () => Promise<T>): Promise<T> {
  await run("begin");
  try {
    const result = await work();
    await run("commit");
    return result;
  } catch (error) {
    await run("rollback");
    throw error;
  }
}

function withPg(driver: typeof pg, url: string): Library {
  const pool = new driver.Pool({ connectionString: url });
  return {
    root: pool,
    async transaction(work) {
      const client = await pool.connect();
      return manual((sql) => client.query(sql), () => work(client)).finally(() => client.release());
    },
    close: () => pool.end(),
  };
}

/** Returns a pool with the settings that break naive escaping and row counts. */
function awkwardPool(driver: typeof mysql, uri: string): mysql.Pool {
  const pool = driver.createPool({ uri, flags: ["-FOUND_ROWS"], charset: "latin1", timezone: "+09:00" });
  pool.on("connection", (connection) => connection.query("set sql_mode = 'NO_BACKSLASH_ESCAPES'"));
  return pool;
}

function withMysql(pool: mysql.Pool, api: "promise" | "callback"): Library {
  return {
    root: api === "promise" ? pool.promise() : pool,
    async transaction(work) {
      const connection = await pool.promise().getConnection();
      const tx = api === "promise" ? connection : connection.connection;
      return manual((sql) => connection.query(sql), () => work(tx)).finally(() => connection.release());
    },
    close: () => pool.promise().end(),
  };
}

function withDrizzlePg(url: string): Library {
  const db = drizzlePg(url);
  return { root: db, transaction: (work) => db.transaction(work), close: () => db.$client.end() };
}

/** Connects a driver that only Drizzle 1 has, or whose package has no types here. */
function withDrizzleDriver(module: string, url: string): Library {
  const db = (load(module) as { drizzle: typeof drizzlePg }).drizzle(url);
  return { root: db, transaction: (work) => db.transaction(work), close: () => db.$client.end() };
}

interface DataSource {
  /** The pool of pg, or else that of mysql2. */
  driver: { master?: object; pool: object };
  initialize(): Promise<unknown>;
  transaction<T>(work: (manager: { queryRunner: { connect(): Promise<Transaction> } }) => Promise<T>): Promise<T>;
  destroy(): Promise<void>;
}

function withTypeOrm(type: "postgres" | "mysql", url: string): Library {
  const db = new (load("typeorm") as { DataSource: new (options: object) => DataSource }).DataSource({ type, url });
  const ready = db.initialize();
  return {
    get root() {
      return db.driver.master ?? db.driver.pool;
    },
    transaction: (work) => ready.then(() => db.transaction(async (manager) => work(await manager.queryRunner.connect()))),
    close: () => ready.then(() => db.destroy()),
  };
}

function withDrizzleMysql(pool: mysql.Pool): Library {
  const db = drizzleMysql({ client: pool });
  return { root: db, transaction: (work) => db.transaction(work), close: () => pool.promise().end() };
}

function withKysely({ CamelCasePlugin, Kysely, MysqlDialect, PostgresDialect }: typeof kysely, pool: pg.Pool | mysql.Pool): Library {
  const dialect = pool instanceof pg.Pool ? new PostgresDialect({ pool }) : new MysqlDialect({ pool: pool as never });
  const db = new Kysely<object>({ dialect, plugins: [new CamelCasePlugin()] });
  return { root: db, transaction: (work) => db.transaction().execute(work), close: () => db.destroy() };
}

function withKyselyPostgresJs(url: string): Library {
  const { PostgresJSDialect } = load("kysely-postgres-js") as { PostgresJSDialect: new (options: object) => kysely.Dialect };
  const postgres = (load("postgres") as { default: (url: string) => object }).default(url);
  const db = new kysely.Kysely<object>({ dialect: new PostgresJSDialect({ postgres }) });
  return { root: db, transaction: (work) => db.transaction().execute(work), close: () => db.destroy() };
}

function prisma(provider: "postgres" | "mysql", adapter: PrismaPg | PrismaMariaDb): PrismaClient {
  const generated = load(`../../node_modules/.generated/${provider}`) as { PrismaClient: typeof PrismaClient };
  return new generated.PrismaClient({ adapter, transactionOptions: { maxWait: 600_000, timeout: 600_000 } });
}

function withPrisma(db: PrismaClient): Library {
  return { root: db, transaction: (work) => db.$transaction(work), close: () => db.$disconnect() };
}

function withExtendedPrisma(base: PrismaClient): Library {
  const db = base.$extends({});
  return { root: db, transaction: (work) => db.$transaction(work), close: () => db.$disconnect() };
}

function mariadbAdapter(url: string): PrismaMariaDb {
  const { hostname, port, username, password, pathname } = new URL(url);
  const timeouts = { connectTimeout: 120_000, acquireTimeout: 240_000, initializationTimeout: 240_000 };
  return new PrismaMariaDb({ host: hostname, port: Number(port), user: username, password, database: pathname.slice(1), allowPublicKeyRetrieval: true, ...timeouts });
}

type Libraries = Record<string, (url: string) => Library>;

/** The matrix installs further libraries together with the newest versions. */
const newest = (more: Libraries): Libraries => (process.env.OUTRIDER_TEST_NEWEST ? more : {});

const onMysql: Libraries = {
  mysql2: (url) => withMysql(mysql.createPool(url), "promise"),
  "older mysql2, callbacks, awkward settings": (url) => withMysql(awkwardPool(olderMysql, url), "callback"),
  "Drizzle, awkward settings": (url) => withDrizzleMysql(awkwardPool(olderMysql, url)),
  "Kysely, awkward settings": (url) => withKysely(kysely, awkwardPool(olderMysql, url)),
  "older Kysely": (url) => withKysely(olderKysely, mysql.createPool(url)),
  Prisma: (url) => withPrisma(prisma("mysql", mariadbAdapter(url))),
  ...newest({ TypeORM: (url) => withTypeOrm("mysql", url) }),
};

export const libraries: Record<Server, Libraries> = {
  postgres: {
    pg: (url) => withPg(pg, url),
    "older pg": (url) => withPg(olderPg, url),
    Drizzle: withDrizzlePg,
    "Drizzle's own driver": (url) => withDrizzleDriver("drizzle-orm-next/postgres", url),
    Kysely: (url) => withKysely(kysely, new pg.Pool({ connectionString: url })),
    "older Kysely": (url) => withKysely(olderKysely, new pg.Pool({ connectionString: url })),
    Prisma: (url) => withPrisma(prisma("postgres", new PrismaPg({ connectionString: url }))),
    "extended Prisma": (url) => withExtendedPrisma(prisma("postgres", new PrismaPg({ connectionString: url }))),
    ...newest({
      "Drizzle, postgres.js": (url) => withDrizzleDriver("drizzle-orm/postgres-js", url),
      "Kysely, postgres.js": withKyselyPostgresJs,
      TypeORM: (url) => withTypeOrm("postgres", url),
    }),
  },
  mysql: onMysql,
  mariadb: onMysql,
};

const shortForm: Record<Server, string[]> = { postgres: ["pg"], mysql: ["mysql2"], mariadb: [] };

/** Returns the libraries to test on a server: the plain driver, or all of them in the full form. */
export function selected(server: Server): [string, (url: string) => Library][] {
  const full = Boolean(process.env.OUTRIDER_TEST_FULL);
  return Object.entries(libraries[server]).filter(([name]) => full || shortForm[server].includes(name));
}
