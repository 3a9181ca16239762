import { Cancellation } from "../cancellation.js";
import { configure } from "../config.js";
import { TaskDispatcher } from "../dispatch.js";
import { OutriderError } from "../errors.js";
import type { HeaderFields, Reply } from "../exchange.js";
import { FAILURE_SUFFIX, formatFailure, type TaskFailure } from "../failure.js";
import type { TaskHandlers } from "../handler.js";
import { isHeaderName, isHeaderValue } from "../header.js";
import { newId } from "../id.js";
import type { AnyTasks, NewTask } from "../message.js";
import { messageWithCauses } from "../outcome.js";
import { RowBuilder } from "../row.js";
import { storedTask, type StoredTask } from "./stored.js";

/** What a worker would conclude from the handler's response. `Snooze` and `HoldType` are "defer", with `wait`. `cost` is the sum of the valid reports. */
export type TaskOutcome =
  | { outcome: "complete"; result?: string; cost?: number }
  | { outcome: "retry" | "defer" | "fail"; message: string; afterMs?: number; retryAfter?: string; wait?: "task" | "type"; cost?: number };

const FAILURES: Partial<Record<Reply["outcome"], { outcome: "retry" | "defer" | "fail"; wait?: "task" | "type" }>> = {
  threw: { outcome: "retry" },
  retry: { outcome: "retry" },
  fail: { outcome: "fail" },
  defer: { outcome: "defer" },
  snooze: { outcome: "defer", wait: "task" },
  hold: { outcome: "defer", wait: "type" },
};

/**
 * Runs the handler of a task once, through the same code as a worker's request. Throws if the type has no handler.
 *
 * @param task a new task, or one from a FakeOutbox or a recording
 * @param maxAttempts the worker's limit, from which the handler's `lastAttempt` follows. Default: that of `withMaxAttempts`.
 */
export async function runTask<Tasks = AnyTasks>(handlers: TaskHandlers<Tasks>, task: NewTask<Tasks> | StoredTask, attempt = 1, maxAttempts?: number): Promise<TaskOutcome> {
  const stored = toStored(task);
  let thrown: { message: string } | undefined; // an exception's own message, without the words for Outrider's reports
  const onError = (error: unknown): void => {
    thrown = { message: messageWithCauses(error) };
  };
  const dispatcher = new TaskDispatcher(handlers as TaskHandlers, onError);
  const headers = headersOf(stored, attempt, maxAttempts ?? dispatcher.routes.get(stored.type)?.maxAttempts);
  const body = Buffer.from(stored.body.length === 0 && stored.payload === undefined ? "{}" : stored.body);
  const reply = await dispatcher.run(headers, body, new Cancellation());
  return { ...outcomeOf(reply), ...thrown, ...(reply.cost !== undefined && { cost: reply.cost }) };
}

/** Returns the task that a worker enqueues when `task` fails. Pass it to `runTask` to call the failure handler. By default, the work may have run. */
export function failureTask<Tasks = AnyTasks>(task: NewTask<Tasks> | StoredTask, details: Partial<Pick<TaskFailure, "error" | "errorClass" | "mayHaveRun" | "superseded" | "canceled">> = {}): StoredTask {
  const { batch, ...failed } = toStored(task);
  delete failed.memberKey;
  const failure = { id: failed.id, uniqueKey: failed.uniqueKey, group: failed.group, batch, errorClass: "refused", error: "", mayHaveRun: true, superseded: false, canceled: false, ...details };
  return { ...failed, id: newId(), type: failed.type + FAILURE_SUFFIX, uniqueKey: failed.id, once: false, availableAt: undefined, failure };
}

function toStored(task: NewTask | StoredTask): StoredTask {
  return "body" in task ? task : storedTask(new RowBuilder(configure({ maxPayload: Infinity }), "task", 0).task(task));
}

function outcomeOf({ outcome, message = "", delay, retry_after: retryAfter }: Reply): TaskOutcome {
  if (outcome === "done") return message === "" ? { outcome: "complete" } : { outcome: "complete", result: message };
  const failure = FAILURES[outcome];
  if (!failure) throw new OutriderError(`outrider: ${message}`);
  return { ...failure, message, ...(delay !== undefined && { afterMs: delay * 1000 }), ...(retryAfter !== undefined && { retryAfter }) };
}

function headersOf(task: StoredTask, attempt: number, maxAttempts: number | undefined): HeaderFields {
  const uniqueKey = task.uniqueKey ?? "";
  const fields = {
    ...task.headers,
    "content-type": task.contentType,
    "webhook-id": task.id,
    "webhook-timestamp": String(Math.floor(Date.now() / 1000)),
    "outrider-type": task.type,
    "outrider-aggregate-id": uniqueKey,
    ...(!isHeaderValue(uniqueKey) && { "outrider-aggregate-id-encoded": encodeURIComponent(uniqueKey) }),
    "outrider-schema-version": task.headers["schema_version"] ?? "",
    ...(task.batch && { "outrider-batch": encodeURIComponent(task.batch) }),
    ...(task.failure && { "outrider-failure": formatFailure(task.failure) }),
    "outrider-attempt": String(attempt),
    ...(maxAttempts !== undefined && { "outrider-max-attempts": String(maxAttempts) }),
  };
  // A worker cannot send other names and values.
  const valid = Object.entries(fields).filter(([name, value]) => isHeaderName(name) && isHeaderValue(value));
  return Object.fromEntries(valid.map(([name, value]) => [name.toLowerCase(), value]));
}
