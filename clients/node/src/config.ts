import { OutriderError } from "./errors.js";

/** The kind of database. `mysql` includes MariaDB. */
export type Dialect = "postgres" | "mysql";

/** Locates Outrider's tables. */
export interface TableOptions {
  /** The PostgreSQL schema or MySQL database that holds the tables. Default: that of the connection. */
  schema?: string | undefined;
}

/** Sizes are in bytes of UTF-8. `Infinity` removes a limit. */
export interface Limits {
  /** Default: 1 MiB. */
  maxPayload: number;
  /** Limits `key` and `aggregateId`. Default: 512. At most 2,048. */
  maxKey: number;
  /** Limits `aggregateType`, `type` and `contentType`. Default: 255. At most 2,048 on MySQL. */
  maxType: number;
  /** The number of headers. Default: 64. */
  maxHeaders: number;
  /** Limits the names and values of all headers together. Default: 16 KiB. */
  maxHeaderBytes: number;
}

export interface OutboxOptions extends TableOptions, Partial<Limits> {
  /** The type of the payload column on PostgreSQL, as chosen by `outrider migrate up --payload`. Default: `bytea`. */
  payloadColumn?: "bytea" | "json" | undefined;
}

export interface Config extends Limits {
  schema: string | undefined;
  payloadColumn: "bytea" | "json";
}

const DEFAULTS: Limits = { maxPayload: 1 << 20, maxKey: 512, maxType: 255, maxHeaders: 64, maxHeaderBytes: 16 << 10 };
const LARGEST_KEY = 2048;

export function invalidOption(name: string, problem: string): OutriderError {
  return new OutriderError(`outrider: the option ${name} ${problem}`);
}

/** Applies the defaults, and checks everything that does not depend on the dialect. */
export function configure(options: OutboxOptions): Config {
  const config: Config = { ...DEFAULTS, schema: checkSchema(options.schema), payloadColumn: options.payloadColumn ?? "bytea" };
  for (const name of Object.keys(options)) {
    if (!Object.hasOwn(config, name)) throw invalidOption(name, `is unknown; use ${Object.keys(config).join(", ")}`);
  }
  if (!["bytea", "json"].includes(config.payloadColumn)) throw invalidOption("payloadColumn", "must be bytea or json");
  for (const name of Object.keys(DEFAULTS) as (keyof Limits)[]) {
    const value = (config[name] = options[name] ?? DEFAULTS[name]);
    if (value !== Infinity && !(Number.isInteger(value) && value > 0)) throw invalidOption(name, "must be a positive integer or Infinity");
  }
  if (config.maxKey > LARGEST_KEY) throw invalidOption("maxKey", `must be at most ${LARGEST_KEY}`);
  return config;
}

/** Refuses settings that the dialect cannot honor. */
export function checkDialect(config: Config, dialect: Dialect): void {
  if (dialect !== "mysql") return;
  if (config.payloadColumn === "json") throw invalidOption("payloadColumn", "can be json on PostgreSQL only");
  if (config.maxType > LARGEST_KEY) throw invalidOption("maxType", `must be at most ${LARGEST_KEY}, the column size on MySQL`);
}

export function checkSchema(schema: string | undefined): string | undefined {
  if (schema !== undefined && !/^[^\0\p{Cs}]+$/u.test(schema)) throw invalidOption("schema", "must be a non-empty string without NUL characters");
  return schema;
}

/** Returns the quoted prefix of a table name: the schema and a dot, or an empty string. */
export function qualifier(dialect: Dialect, schema: string | undefined): string {
  if (schema === undefined) return "";
  if (dialect === "postgres" && Buffer.byteLength(schema) > 63) throw invalidOption("schema", "exceeds 63 bytes, where PostgreSQL truncates names");
  if (dialect === "mysql" && schema.includes("?")) throw invalidOption("schema", "contains a question mark, which mysql2 can treat as a placeholder");
  return `${quote(dialect, schema)}.`;
}

export function quote(dialect: Dialect, name: string): string {
  const mark = dialect === "mysql" ? "`" : '"';
  return mark + name.replaceAll(mark, mark + mark) + mark;
}
