/** Test support that needs no relay. It works with any test runner. */
export { FakeInbox, FakeOutbox } from "./fakes.js";
export { record } from "./recording.js";
export type { Recording } from "./recording.js";
export { runTask } from "./run.js";
export type { TaskOutcome } from "./run.js";
export type { Expected, StoredEvent, StoredMessage, StoredTask } from "./stored.js";
