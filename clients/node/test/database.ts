import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { promisify } from "node:util";
import mysql from "mysql2/promise";
import pg from "pg";

export type Server = "postgres" | "mysql" | "mariadb";

function address(server: Server): string {
  return process.env[`OUTRIDER_TEST_${server.toUpperCase()}`] ?? "";
}

/** Returns the reason to skip a server's tests, or false. Throws if servers are required. */
export function missing(server: Server): string | false {
  if (address(server)) return false;
  const reason = `no ${server} server; run scripts/servers up`;
  if (process.env.CI || process.env.OUTRIDER_TEST_REQUIRE) throw new Error(reason);
  return reason;
}

async function query(server: Server, url: string, sql: string): Promise<Record<string, unknown>[]> {
  if (server === "postgres") {
    const client = new pg.Client(url);
    await client.connect();
    return (await client.query(sql).finally(() => client.end())).rows;
  }
  const connection = await mysql.createConnection(url);
  return (await connection.query<mysql.RowDataPacket[]>(sql).finally(() => connection.end()))[0];
}

/** A database of one test suite. */
export class Database {
  readonly name = `node_${randomBytes(6).toString("hex")}`;

  constructor(readonly server: Server) {}

  get url(): string {
    const url = new URL(address(this.server));
    url.pathname = this.name;
    return url.href;
  }

  async createEmpty(): Promise<void> {
    await query(this.server, address(this.server), `create database ${this.name}`);
  }

  async create(...migrateFlags: string[]): Promise<void> {
    await this.createEmpty();
    // A time must not depend on the session's zone.
    if (this.server === "postgres") await this.query(`alter database ${this.name} set timezone = 'Asia/Seoul'`);
    for (const set of ["stream", "tasks", "inbox"]) {
      await promisify(execFile)(process.env.OUTRIDER_BIN ?? "outrider", ["migrate", "up", "--db", this.url, "--set", set, ...migrateFlags]);
    }
  }

  /** Runs a statement on a connection of its own. */
  query(sql: string): Promise<Record<string, unknown>[]> {
    return query(this.server, this.url, sql);
  }

  async drop(): Promise<void> {
    await query(this.server, address(this.server), `drop database if exists ${this.name}`);
  }
}
