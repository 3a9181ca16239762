/** The Node.js client of Outrider. Start with `Outbox` to enqueue, and with `taskEndpoint` and `Inbox` to consume. */
export type { Limits, OutboxOptions, TableOptions } from "./config.js";
export type { Queryable, Transaction } from "./drivers/index.js";
export { taskEndpoint, webhookEndpoint } from "./endpoint.js";
export type { Delivery, EndpointOptions, FetchHandler, Handler, Task, TaskHandlers } from "./endpoint.js";
export { DatabaseError, OutriderError, SignatureError, TransactionRequiredError, ValidationError } from "./errors.js";
export { toExpress } from "./express.js";
export { newId } from "./id.js";
export { Inbox } from "./inbox.js";
export type { TaskState, TaskStatus } from "./lookup.js";
export type { AnyTasks, Due, MessageOptions, NewEvent, NewTask, TaskOptions } from "./message.js";
export { Outbox } from "./outbox.js";
export { Defer, Fail, HoldType, Retry, Snooze } from "./outcome.js";
export type { Jsonify, Received } from "./payload.js";
export type { Schedule } from "./schedule.js";
export { verifyWebhook } from "./signature.js";
export type { RequestHeaders, Secrets } from "./signature.js";
