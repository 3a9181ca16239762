package store

import "time"

// FailureSuffix follows a task type in the type of its failure tasks, as in ChargeCard.failed.
const FailureSuffix = ".failed"

// TaskFailure describes the failed task to its failure handler. The column outbox_tasks.failure has it as JSON.
type TaskFailure struct {
	// ID, Key, Group and Batch are the ID, unique key, group and batch of the task that has failed.
	ID    string `json:"id"`
	Key   string `json:"key,omitempty"`
	Group string `json:"group,omitempty"`
	Batch string `json:"batch,omitempty"`
	// Class is the error class of the last attempt, such as refused or timeout.
	Class string `json:"class"`
	// Error is the message of the last attempt, up to MaxMessage bytes. It is not masked, and can quote the payload.
	Error string `json:"error"`
	// MayHaveRun is false only if the task's only run was rejected, by its handler or because its payload could not
	// be decoded. After any other error, a snooze, a deferral, a timeout or a crash, the work may have taken effect.
	MayHaveRun bool `json:"may_have_run"`
	// Superseded reports that a newer task has taken the unique key since the failure, and Canceled that the failed
	// task has been canceled or discarded. A worker reads both when it claims the failure task; the column has neither.
	Superseded bool `json:"superseded,omitempty"`
	Canceled   bool `json:"canceled,omitempty"`
}

// FailureRequest asks Tasks.End to enqueue a failure task in the transaction that makes a task FAILED. It enqueues none if
// the task has been canceled or replaced meanwhile.
type FailureRequest struct {
	// Rejected reports that the last attempt has ended with a rejection, so that it had no effect.
	Rejected bool
	// Timeout is for how long the failure task waits after an attempt whose handler can still be running; see Outcome.Unanswered.
	Timeout time.Duration
	// Remote reports that the handlers run in another process, so that they survive a crash of their worker.
	Remote bool
}
