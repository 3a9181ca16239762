/** Imitates a pg client or a mysql2 connection in a transaction, and keeps the statements. */
export function recordingConnection(dialect: string, affected = 1) {
  const statements: { sql: string; args: unknown[] }[] = [];
  const query = (query: string | { sql: string }, args: unknown[]) => {
    if (typeof query !== "string" && query.sql.includes(" unique_now = ")) return Promise.resolve([[]]);
    if ((typeof query === "string" ? query : query.sql).includes("count(*)")) return Promise.resolve(dialect === "mysql" ? [[]] : { rows: [] });
    statements.push({ sql: typeof query === "string" ? query : query.sql, args });
    return Promise.resolve(dialect === "mysql" ? [{ affectedRows: affected }] : { rowCount: affected });
  };
  const method = (): void => undefined;
  const tx = dialect === "mysql" ? { query, beginTransaction: method, unprepare: method } : { query, escapeIdentifier: method };
  return { tx, statements };
}
