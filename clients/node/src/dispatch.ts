import { unescape } from "node:querystring";
import type { Cancellation } from "./cancellation.js";
import { CostMeter } from "./cost.js";
import type { HeaderFields, Reply } from "./exchange.js";
import { parseFailure } from "./failure.js";
import { type Route, routesOf, type TaskHandlers } from "./handler.js";
import { invoke, type OnError } from "./invoke.js";
import { logError } from "./log.js";
import { reply } from "./outcome.js";
import { RunningTasks } from "./running.js";

/** Runs the tasks that arrive by HTTP or through the channel, and knows which of them are running. */
export class TaskDispatcher {
  readonly routes: ReadonlyMap<string, Route>;
  private readonly running = new RunningTasks();

  constructor(
    handlers: TaskHandlers,
    private readonly onError: OnError = logError,
    private readonly warn: (message: string) => unknown = console.warn,
  ) {
    this.routes = routesOf(handlers);
  }

  /** @param headers those of the task's request, with names in lower case */
  async run(headers: HeaderFields, body: Buffer, cancellation: Cancellation): Promise<Reply> {
    const type = headers["outrider-type"] ?? "";
    const route = this.routes.get(type);
    if (!route) return reply("no_handler", `the application has no handler for the task type ${type}`);
    const failure = route.failureOf && parseFailure(headers["outrider-failure"] ?? "");
    if (route.failureOf && !failure) return reply("fail", `${type} is a failure task, but the request has no valid header Outrider-Failure`);
    const id = headers["webhook-id"] ?? "";
    const meter = new CostMeter(this.warn);
    const details = detailsOf(type, headers, (cost) => {
      meter.add(id, cost);
    });
    if (failure) Object.assign(details, { failure });
    if (!this.running.start(id, headers["outrider-unique"] ?? "", details.deadline, cancellation)) {
      return reply("running", "an earlier attempt of this task, or a task with its unique key, is still running");
    }
    try {
      return meter.annotate(await invoke(route.handler, { id, headers, body, cancellation }, details, this.onError));
    } finally {
      this.running.end(id);
    }
  }

  /** Signals the handler of a task. Returns false if that is not running in this process. */
  cancel(id: string): boolean {
    const cancellation = this.running.cancellation(id);
    cancellation?.abort(new DOMException("the task was canceled", "AbortError"));
    return cancellation !== undefined;
  }

  /** Returns the body of the reply to a probe. */
  listTypes(): string {
    return Array.from(this.routes.keys(), (type) => `${type}\n`).join("");
  }
}

function detailsOf(type: string, headers: HeaderFields, reportCost: (cost: unknown) => void) {
  const { "outrider-batch": batch, "outrider-aggregate-id-encoded": encodedKey, "outrider-deadline": millis = "", "outrider-max-attempts": limit = "" } = headers;
  const attempt = Number(headers["outrider-attempt"]) || 1;
  const maxAttempts = (/^\d{1,9}$/.test(limit) && Number(limit)) || undefined;
  return {
    type,
    uniqueKey: encodedKey ? unescape(encodedKey) : nonEmpty(headers["outrider-aggregate-id"]),
    schemaVersion: nonEmpty(headers["outrider-schema-version"]),
    batch: batch ? unescape(batch) : undefined,
    deadline: /^\d{1,14}$/.test(millis) ? new Date(Number(millis)) : undefined,
    attempt,
    maxAttempts,
    lastAttempt: maxAttempts !== undefined && attempt >= maxAttempts,
    reportCost,
  };
}

function nonEmpty(value: string | undefined): string | undefined {
  return value === "" ? undefined : value;
}
