// Executes one statement with node-postgres. See program in clients_test.go.
import { stdin } from "node:process";
import { text } from "node:stream/consumers";
import pg from "pg";

/**
 * @param {string} dsn
 * @param {string} statement
 * @param {string[]} params
 * @returns {Promise<void>}
 */
async function insert(dsn, statement, params) {
  const client = new pg.Client({ connectionString: dsn });
  await client.connect();
  try {
    await client.query(statement, params);
  } finally {
    await client.end();
  }
}

const [dsn, statement, ...params] = (await text(stdin)).split("\0");
await insert(dsn, statement, params);
