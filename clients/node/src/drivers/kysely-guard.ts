import { errorCode } from "../explain.js";
import { type Parameter, transactionEnded } from "../session.js";

interface Query {
  sql: string;
  parameters: Parameter[];
  query: object;
  queryId: object;
}

export interface KyselyResult {
  numAffectedRows?: bigint;
  rows: unknown[];
}

export interface KyselyConnection {
  executeQuery(query: Query, ...options: unknown[]): Promise<KyselyResult>;
}

/** Builds the equivalent of CompiledQuery.raw, so that this package need not import kysely. */
export function rawQuery(sql: string, parameters: Parameter[] = []): Query {
  return { sql, parameters, query: { kind: "RawNode", sqlFragments: [sql], parameters: [] }, queryId: { queryId: "outrider" } };
}

/** The last BEGIN, COMMIT or ROLLBACK on a connection. */
interface Boundary {
  began: boolean;
  number: number;
}

const BOUNDARY = /^(?:(begin|start transaction)\b|(?:commit|rollback)$)/i;
const NO_TRANSACTION = ["25P01", "1305"];
const boundaries = new WeakMap<KyselyConnection, Boundary>();
let boundaryCount = 0;

function observe(connection: KyselyConnection): Boundary {
  const last = { began: false, number: 0 };
  const execute = connection.executeQuery.bind(connection);
  connection.executeQuery = (query, ...options) => {
    const match = BOUNDARY.exec(query.sql);
    if (match) Object.assign(last, { began: match[1] !== undefined, number: ++boundaryCount });
    return execute(query, ...options);
  };
  boundaries.set(connection, last);
  return last;
}

/** Keeps a call's statements in its transaction. In earlier releases of Kysely 0.28, a ROLLBACK overtakes waiting statements, which then commit. */
export class TransactionGuard {
  private readonly boundariesBefore = boundaryCount;

  /** Calls `work`, which must send its statement without yielding. Throws TransactionRequiredError if the transaction has ended. */
  async run<T>(connection: KyselyConnection, work: (connection: KyselyConnection) => Promise<T>): Promise<T> {
    const last = boundaries.get(connection) ?? observe(connection);
    try {
      // The BEGIN can precede the observation. A savepoint exists only in a transaction.
      if (!last.began) for (const sql of ["savepoint outrider", "release savepoint outrider"]) await connection.executeQuery(rawQuery(sql));
    } catch (error) {
      throw NO_TRANSACTION.includes(errorCode(error) ?? "") ? transactionEnded() : error;
    }
    if (last.number > this.boundariesBefore) throw transactionEnded();
    return work(connection);
  }
}
