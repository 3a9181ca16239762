import { parseJson } from "./payload.js";

/** Follows a task type in the type of its failure tasks. */
export const FAILURE_SUFFIX = ".failed";

/** The task that has become FAILED. The request's signature does not cover these properties. */
export interface TaskFailure {
  id: string;
  uniqueKey: string | undefined;
  group: string | undefined;
  batch: string | undefined;
  /** The class of the last attempt's error, such as `refused` or `timeout`. */
  errorClass: string;
  /** The message of the last attempt. It is not masked, and can quote the payload. */
  error: string;
  /** False only if the task's only run was rejected, by `Fail` or because the payload could not be decoded. */
  mayHaveRun: boolean;
  /** A newer task has taken the unique key since the failure. */
  superseded: boolean;
  /** The failed task has since been canceled or discarded. */
  canceled: boolean;
}

/** Returns the content of the header `Outrider-Failure`, or undefined if it is not valid. */
export function parseFailure(header: string): TaskFailure | undefined {
  let fields: Record<string, unknown>;
  try {
    const bytes = Buffer.from(header, "base64");
    if (bytes.toString("base64") !== header) return undefined;
    fields = Object(parseJson(bytes)) as typeof fields;
  } catch {
    return undefined;
  }
  const { id, key = "", group = "", batch = "", class: errorClass, error, may_have_run: mayHaveRun } = fields;
  if (typeof id !== "string" || !id || typeof errorClass !== "string" || typeof error !== "string" || typeof mayHaveRun !== "boolean") return undefined;
  if (typeof key !== "string" || typeof group !== "string" || typeof batch !== "string") return undefined;
  const superseded = fields["superseded"] === true;
  const canceled = fields["canceled"] === true;
  return { id, uniqueKey: key || undefined, group: group || undefined, batch: batch || undefined, errorClass, error, mayHaveRun, superseded, canceled };
}

/** The inverse of `parseFailure`. */
export function formatFailure({ id, uniqueKey, group, batch, errorClass, error, mayHaveRun, superseded, canceled }: TaskFailure): string {
  return Buffer.from(JSON.stringify({ id, key: uniqueKey, group, batch, class: errorClass, error, may_have_run: mayHaveRun, superseded, canceled })).toString("base64");
}
