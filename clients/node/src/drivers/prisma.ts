import type { Dialect } from "../config.js";
import { OutriderError } from "../errors.js";
import { notATransaction, type Parameter, portable, type Session } from "../session.js";

export interface PrismaClient {
  $executeRawUnsafe(sql: string, ...parameters: Parameter[]): Promise<number>;
  $queryRawUnsafe(sql: string, ...parameters: Parameter[]): Promise<unknown[]>;
  /** A transaction lacks this method. */
  $connect?: unknown;
  /** Prisma has no public property that names the database. */
  _activeProvider?: string;
}

export class PrismaSession implements Session {
  readonly dialect: Dialect;
  /** Prisma's own limit on PostgreSQL. The parameters are also function arguments, which occupy the stack. */
  readonly maxParameters = 32766;

  constructor(private readonly client: PrismaClient) {
    const provider = client._activeProvider;
    if (provider !== "postgresql" && provider !== "mysql") {
      throw new OutriderError(`outrider: the Prisma provider is ${provider ?? "unknown"}; only postgresql and mysql are supported`);
    }
    this.dialect = provider === "mysql" ? "mysql" : "postgres";
  }

  requireTransaction(): void {
    if (this.client.$connect) throw notATransaction("a PrismaClient", "pass the tx of prisma.$transaction(async (tx) => ...)");
  }

  execute(sql: string, parameters: Parameter[]): Promise<number> {
    return this.client.$executeRawUnsafe(sql, ...portable(this.dialect, parameters));
  }

  select(sql: string, parameters: Parameter[]): Promise<unknown[]> {
    return this.client.$queryRawUnsafe(sql, ...portable(this.dialect, parameters));
  }
}
