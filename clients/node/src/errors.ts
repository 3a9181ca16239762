import { inspect } from "node:util";

/** The base class of this package's errors. */
export class OutriderError extends Error {
  override name = "OutriderError";
}

/** An event, task or inbox entry was refused before any SQL ran. The transaction is still usable. */
export class ValidationError extends OutriderError {
  override name = "ValidationError";

  /**
   * @param field the refused property, such as `key` or `headers["x-tenant"]`
   * @param index the position in the list
   */
  constructor(
    message: string,
    readonly field: string,
    readonly index = 0,
  ) {
    super(message);
  }
}

/** The argument is not an open transaction of a supported library. */
export class TransactionRequiredError extends OutriderError {
  override name = "TransactionRequiredError";
}

/** A statement failed. Roll back. `cause` is the library's error. */
export class DatabaseError extends OutriderError {
  override name = "DatabaseError";
  /** Whether a concurrent transaction caused the failure, so that running the transaction again can succeed. */
  readonly retryable: boolean;

  /** @param code the SQLSTATE on PostgreSQL, or the error number on MySQL */
  constructor(
    message: string,
    readonly code: string | undefined,
    cause: unknown,
  ) {
    super(message, { cause });
    this.retryable = ["40001", "40P01", "55P03", "1205", "1213"].includes(code ?? "");
  }
}

/** A batch already has the name. Nothing was added, and the transaction is still usable. */
export class BatchExistsError extends OutriderError {
  override name = "BatchExistsError";

  constructor(readonly batch: string) {
    super(`outrider: the batch ${JSON.stringify(batch)} already exists; use a new name, also after a batch has ended`);
  }
}

/** A batch has completed, or does not exist. Nothing was added, and the transaction is still usable. */
export class BatchClosedError extends OutriderError {
  override name = "BatchClosedError";

  constructor(readonly batch: string) {
    super(`outrider: the batch ${JSON.stringify(batch)} has completed or does not exist; add members in the transaction that creates the batch, or in the handler of a member`);
  }
}

/** Another task holds the unique key of a member, so the batch would not wait for that work. Roll back. */
export class UniqueKeyTakenError extends OutriderError {
  override name = "UniqueKeyTakenError";

  constructor(readonly batch: string) {
    super(`outrider: another task holds the unique key of a member of the batch ${JSON.stringify(batch)}; roll back, and use memberKey instead of uniqueKey to avoid duplicates within a batch`);
  }
}

/** A request is unsigned, has a wrong signature, or is stale. */
export class SignatureError extends OutriderError {
  override name = "SignatureError";

  constructor(
    readonly reason: "unsigned" | "stale" | "mismatch",
    message: string,
  ) {
    super(message);
  }
}

/** Returns an error followed by its causes. */
export function causes(error: unknown): unknown[] {
  const chain = [error];
  while (typeof error === "object" && error !== null && "cause" in error && error.cause !== undefined && !chain.includes(error.cause)) {
    error = error.cause;
    chain.push(error);
  }
  return chain;
}

/** Returns the message of any thrown value. */
export function messageOf(error: unknown): string {
  if (typeof error === "string") return error;
  const { message, name } = Object(error) as Partial<Error>;
  if (typeof message === "string") return message || (name ?? "Error");
  return inspect(error);
}
