/** Test support for any test runner. Only `startDelivery` needs the outrider binary. */
export { startDelivery } from "./delivery.js";
export type { DeliveryOptions, TestDelivery } from "./delivery.js";
export { FakeInbox, FakeOutbox } from "./fakes.js";
export type { FakeBatch } from "./fakes.js";
export { record } from "./recording.js";
export type { Recording } from "./recording.js";
export { failureTask, runTask } from "./run.js";
export type { TaskOutcome } from "./run.js";
export type { Expected, StoredEvent, StoredMessage, StoredTask } from "./stored.js";
