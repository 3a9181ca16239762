import { messageOf } from "./errors.js";

/** Limits the text for a long chain of causes, or a large AggregateError. */
const MAX_ERRORS = 20;

/** The default of the option `onError` outside `start`. */
export function logError(error: unknown): void {
  console.error(describeError(error));
}

/**
 * Returns the message and stack of a thrown value, followed by those of its causes. It omits all other properties,
 * because libraries attach requests to their errors, with credentials and payloads.
 */
export function describeError(error: unknown): string {
  const seen = new Set<unknown>();
  const parts: string[] = [];
  const visit = (value: unknown, label: string): void => {
    if (seen.has(value)) return;
    seen.add(value);
    if (seen.size > MAX_ERRORS) return;
    parts.push(label + stackOf(value));
    const { cause } = Object(value) as Partial<Error>;
    if (cause !== undefined) visit(cause, "caused by: ");
    for (const member of membersOf(value)) visit(member, "includes: ");
  };
  visit(error, "");
  if (seen.size > MAX_ERRORS) parts.push("further errors are omitted");
  return parts.join("\n");
}

function membersOf(error: unknown): unknown[] {
  if (error instanceof AggregateError) return error.errors;
  return error instanceof SuppressedError ? [error.error, error.suppressed] : [];
}

function stackOf(value: unknown): string {
  if (Object(value) !== value) return messageOf(value);
  const { message, stack } = value as Partial<Error>;
  if (typeof stack !== "string") return typeof message === "string" ? messageOf(value) : "a value that is not an Error";
  // The stack has the message from the time at which the error was created.
  return typeof message !== "string" || stack.includes(message) ? stack : `${message}\n${stack}`;
}
