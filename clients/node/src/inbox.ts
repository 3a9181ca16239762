import { checkSchema, qualifier, type TableOptions } from "./config.js";
import { sessionOf, type Transaction } from "./drivers/index.js";
import { DatabaseError, messageOf, OutriderError, TransactionRequiredError, ValidationError } from "./errors.js";
import { errorCode, explain } from "./explain.js";
import { characters, textProblem } from "./row.js";
import { AutocommitError, type Session } from "./session.js";

const MAX_CHARACTERS = 255;
const MYSQL_DUPLICATE = "1062";
const MYSQL_DEADLOCK = "1213";
const POSTGRES_ABORTED = "25P02";

/** Applies each event or task once, by recording its ID in the transaction that does the work. */
export class Inbox {
  private readonly schema: string | undefined;

  constructor(options: TableOptions = {}) {
    this.schema = checkSchema(options.schema);
  }

  /**
   * Calls `work` and returns true, or returns false if the consumer has already handled the event.
   * `work` must write through `tx`. A concurrent copy of the event waits for the end of that transaction.
   *
   * If `work` throws, the event does not count as handled, even if the caller commits.
   * Only a rollback undoes what `work` has written.
   *
   * @param consumer names the work, so that several consumers can each handle the event
   */
  async once(tx: Transaction, consumer: string, eventId: string, work: () => unknown): Promise<boolean> {
    checkEntry(consumer, eventId);
    const session = sessionOf(tx);
    session.requireTransaction();
    if (!(await this.insert(session, consumer, eventId))) return false;
    try {
      // Behind a queued ROLLBACK, the work's statements would commit without the record.
      await session.confirmTransaction?.();
      await work();
      // If the work has caught a SQL error, PostgreSQL turns COMMIT into ROLLBACK without an error.
      if (session.dialect === "postgres") await session.select("select 1", []);
    } catch (error) {
      await this.undo(session, consumer, eventId, error);
      throw error;
    }
    return true;
  }

  /** Lets the consumer handle an event again, after `tx` commits. */
  async forget(tx: Transaction, consumer: string, eventId: string): Promise<void> {
    checkEntry(consumer, eventId);
    const session = sessionOf(tx);
    session.requireTransaction();
    await this.delete(session, consumer, eventId);
  }

  private async insert(session: Session, consumer: string, eventId: string): Promise<boolean> {
    const values = session.dialect === "mysql" ? "(?, ?)" : "($1, $2) on conflict do nothing";
    try {
      return (await session.execute(`insert into ${this.table(session)} (consumer, event_id) values ${values}`, [consumer, eventId])) > 0;
    } catch (error) {
      if (errorCode(error) === MYSQL_DUPLICATE) return false;
      if (error instanceof AutocommitError) await this.undo(session, consumer, eventId, error);
      throw this.explain("insert into", error);
    }
  }

  private async delete(session: Session, consumer: string, eventId: string): Promise<void> {
    const condition = session.dialect === "mysql" ? "consumer = ? and event_id = ?" : "consumer = $1 and event_id = $2";
    try {
      await session.execute(`delete from ${this.table(session)} where ${condition}`, [consumer, eventId]);
    } catch (error) {
      throw this.explain("delete from", error);
    }
  }

  /** Removes the record of an event whose work did not complete. */
  private async undo(session: Session, consumer: string, eventId: string, failure: unknown): Promise<void> {
    // MySQL has rolled back the transaction. A record that exists now belongs to another one.
    if (errorCode(failure) === MYSQL_DEADLOCK) return;
    try {
      // After a rollback, too, the record may belong to another transaction.
      if (!(failure instanceof AutocommitError)) session.requireTransaction();
      await this.delete(session, consumer, eventId);
    } catch (error) {
      if (error instanceof AutocommitError || (error instanceof DatabaseError && error.code === POSTGRES_ABORTED)) return;
      if (error instanceof TransactionRequiredError) {
        throw new TransactionRequiredError(`${messageOf(failure)}; the transaction has ended, and if it committed, the event counts as handled`, { cause: failure });
      }
      const message = `${messageOf(failure)}; roll back, or the event counts as handled: ${messageOf(error)}`;
      throw new DatabaseError(message, errorCode(error), failure);
    }
  }

  private table(session: Session): string {
    return `${qualifier(session.dialect, this.schema)}inbox_events`;
  }

  private explain(action: string, error: unknown): OutriderError {
    return error instanceof OutriderError ? error : explain(action, { set: "inbox", name: "inbox_events", schema: this.schema }, error);
  }
}

/** Refuses values that the table would confuse with others. */
export function checkEntry(consumer: string, eventId: string): void {
  for (const [field, value] of Object.entries({ consumer, eventId })) {
    const problem = textProblem(value) ?? keyProblem(value);
    if (problem) throw new ValidationError(`outrider: inbox: ${field} ${problem}`, field);
  }
}

function keyProblem(value: string): string | undefined {
  if (value === "") return "is empty";
  if (characters(value) > MAX_CHARACTERS) return `has more than ${MAX_CHARACTERS} characters`;
  return value.endsWith(" ") ? "ends with a space, which MySQL ignores in comparisons" : undefined;
}
