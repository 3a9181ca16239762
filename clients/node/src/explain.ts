import { causes, DatabaseError, messageOf } from "./errors.js";

interface DriverError {
  code?: unknown;
  errno?: unknown;
  meta?: { code?: unknown; driverAdapterError?: { cause?: { originalCode?: unknown } } };
}

/** Returns the SQLSTATE (PostgreSQL) or the error number (MySQL) from an error of any supported library. */
export function errorCode(error: unknown): string | undefined {
  for (const cause of causes(error)) {
    const { code, errno, meta } = Object(cause) as DriverError;
    if (typeof errno === "number" && errno >= 1000) return String(errno);
    const found = meta?.driverAdapterError?.cause?.originalCode ?? meta?.code ?? code;
    if (typeof found === "string" && /^\d[\dA-Z]{3,4}$/.test(found)) return found;
  }
  return undefined;
}

/** A table, and the migration set that creates it. */
export interface TableName {
  set: "stream" | "tasks" | "inbox";
  name: string;
  schema: string | undefined;
}

const DENIED = ["42501", "1044", "1142", "1143"];

/**
 * Wraps a library's error, and adds the remedy if it is known.
 *
 * @param grant the remedy for a missing privilege, if the action needs more than the usual ones
 */
export function explain(action: string, table: TableName, error: unknown, grant?: string): DatabaseError {
  const code = errorCode(error);
  // Drizzle's own message lists the parameters, which may be confidential.
  const reason = messageOf(causes(error).at(-1)).trim();
  const remedy = grant !== undefined && DENIED.includes(code ?? "") ? grant : hint(code, table);
  return new DatabaseError(`outrider: ${action} ${table.name}: ${reason}${remedy ? `; ${remedy}` : ""}`, code, error);
}

/** Quotes a word for a POSIX shell, if it needs that. */
function shellQuote(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

function hint(code: string | undefined, { set, schema }: TableName): string | undefined {
  const flags = set === "stream" ? "" : ` --set ${set}`;
  const events = set === "stream" ? "start delivers events, and creates their table, only with the option to; otherwise " : "";
  if (set === "tasks" && DENIED.includes(code ?? "")) return "grant the privileges of the role app: outrider migrate grants";
  switch (code) {
    case "42P01":
    case "3F000":
      return `${events}create the table: outrider migrate up${flags}${schema === undefined ? "" : ` --schema ${shellQuote(schema)}`}`;
    case "1146":
    case "1049":
      return `${events}create the table${schema === undefined ? "" : ` in the database ${schema}`}: outrider migrate up${flags}`;
    case "1046":
      return "select a database in the connection or with the option schema";
    case "42703":
    case "1054":
    case "1406":
      return `the table is outdated or is not an Outrider table; check it with: outrider migrate status${flags}`;
    case "42804":
      return "set the option payloadColumn to the type of the payload column, bytea or json";
    case "42501":
    case "1044":
    case "1142":
    case "1143":
      return "the database user lacks a privilege; see docs/guides/privileges.md";
    case "25P02":
      return "check the error of the earlier statement that aborted the transaction";
    case "25006":
    case "1290":
    case "1792":
    case "1836":
      return "use a read-write transaction on the primary server";
    case "1153":
      return "raise max_allowed_packet, or store large data elsewhere";
    case "40001":
    case "40P01":
    case "55P03":
    case "1205":
    case "1213":
      return "roll back, and run the whole transaction again";
    default:
      return undefined;
  }
}
