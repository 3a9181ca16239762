package store

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/outrider-dev/outrider"
)

// Tasks is a queue in which each task is claimed by one worker at a time. Its methods may be
// called from any goroutine, and by any number of processes.
//
// It promises no order of starts. A table with priorities prefers the higher ones within a type,
// and lets groups take turns, as types do if the caller names none. Otherwise outbox_tasks prefers
// the tasks that have been due longest. An adopted table puts those first that have never been
// attempted, unless its mapping has a claim order. docs/internals/tasks.md has the invariants.
type Tasks interface {
	// Take hands out the next task that is due. nil: there is none, or it is not its turn
	// for so long. A try whose worker dies counts like any other.
	Take(ctx context.Context, p TakeParams) (*Task, time.Duration, error)

	// Renew extends a task's claim, and returns its new expiry. It returns the zero time if another
	// transaction still locks the row after a short wait. While Complete has locked the row, no other
	// worker can claim it. ErrCompleted and ErrFenced are as in End.
	Renew(ctx context.Context, t *Task) (until time.Time, err error)

	// Complete notes in a transaction of the caller's that a task is done. ErrFenced: it is
	// not its worker's any more, nothing was written, and nothing else of the transaction may
	// be committed.
	Complete(ctx context.Context, tx outrider.Execer, t *Task, result string) error

	// End notes what became of a task: Published, Waiting or Failed, with the number of
	// attempts that it has then; or Pending: it was not begun, and is as it was before.
	// ErrCompleted: Complete was called for it, and its transaction committed. ErrFenced: it is
	// not its worker's any more, or somebody has changed it. Nothing was written then. After
	// another error it may be called again.
	End(ctx context.Context, t *Task, o Outcome) error

	// Clean removes some of the tasks that were done so long ago, or discarded, and tells how
	// many; 0: there are no more.
	Clean(ctx context.Context, keep time.Duration) (int, error)
}

// TaskHolder is a Tasks that can hold a task type in all workers.
type TaskHolder interface {
	// SharesHolds reports whether End applies Outcome.Hold. A retry of a task ends the hold of its type.
	SharesHolds() bool
}

// TaskCanceler is a Tasks whose running tasks can be canceled. Its End also accepts the state Discarded.
type TaskCanceler interface {
	// CancelRequested reports whether the handler of a claimed task should stop. Workers call it every
	// second for each running task.
	CancelRequested(ctx context.Context, t *Task) (bool, error)
}

// TaskGrouper is a Tasks that can apply TakeParams.GroupLimit.
type TaskGrouper interface {
	// StoresGroups reports whether tasks can have a group, now or after a migration.
	StoresGroups() bool
}

// TaskDelayer is a Tasks that reports whether it stores Outcome.Due. Other Tasks are assumed to store it.
type TaskDelayer interface {
	// StoresDelays reports whether a task can wait for longer than the retry delay.
	StoresDelays() bool
}

// TaskRetrier is a Tasks with a retry delay of its own.
type TaskRetrier interface {
	// MinRetryDelay returns the shortest wait after a failed attempt.
	MinRetryDelay() time.Duration
}

// TaskWarner is a Tasks that detects conditions which need an operator.
type TaskWarner interface {
	// Warnings describes the current ones. Workers call it every minute, and log the changes.
	Warnings(ctx context.Context) ([]string, error)
}

// PauseFollower is a Tasks that knows whether an operator has paused its workers.
type PauseFollower interface {
	// FollowPause calls apply with the current state, until stop is called or ctx ends.
	FollowPause(ctx context.Context, log *slog.Logger, apply func(paused bool)) (stop func())
}

// ErrCompleted says that a task's own transaction has ended it.
var ErrCompleted = errors.New("the task is already completed")

// TakeParams say which task is wanted.
type TakeParams struct {
	// Type of the task; empty: any.
	Type string

	// Except lists the types to leave out if Type is empty. A store may ignore it.
	Except []string

	// Rates that it is to keep, together with all others that are taken under their names.
	Rates []Rate

	// Batch, if set, lets the store claim several tasks at once. A store may ignore it.
	Batch *TaskBatch

	// GroupLimit is the number of tasks of Type in one group that all workers together can have claimed. 0: any number.
	GroupLimit int

	// Concurrency has limits on the claims of all workers together. In a table that keeps the slots of groups for
	// interrupted tasks and expired claims, these count too; see Outcome.KeepSlot. It requires a TaskLimiter.
	Concurrency []TaskConcurrency

	// GroupEvery is the time between two starts in one group of Type, across all workers. A task is claimed only once
	// the start of its group is due, unless its claim has expired. It requires a TaskLimiter. 0: no limit.
	GroupEvery time.Duration

	// Cost, if its Every is set, is a rate that TaskLimiter.AdjustCost corrects. The claims that share it
	// can have different values of Every. A released task does not return its share.
	Cost Rate

	// YieldTo has the types with a higher priority that share a limit with Type, such as the first of Rates, and
	// that the caller could start now. They omit the shared limits. Take reserves no start that a task of theirs could
	// use, and returns a short wait if that leaves none. A store may ignore it.
	YieldTo []TakeParams

	// Admit, if set, is called for the tasks that a claim has found, in order, before they are claimed. The claim ends
	// before the first task for which it returns false. A store that is no TaskExchanger may ignore it.
	Admit func(index int, t *Task) bool

	// RecoversCanceled reports that the caller can ask a handler that it has not started to stop. A task
	// whose claim has expired after a request to cancel is then returned, instead of being discarded.
	RecoversCanceled bool

	// MaxAttempts is the worker's limit, which a store can record for operators. 0: unknown.
	MaxAttempts int
}

// TaskBatcher is a Tasks that supports TakeParams.Batch.
type TaskBatcher interface {
	// AcceptsBatch reports whether a worker can ask for more than one task from called, which is the receiver or a type
	// that wraps it. A wrapper is asked for one at a time unless it overrides this method, because its Take may delay or
	// select tasks.
	AcceptsBatch(called Tasks) bool
}

// TaskBatch has the tasks that one call of Take has claimed, and that the following calls return.
// The caller must End those that remain as Pending.
type TaskBatch struct {
	// Size is the most tasks that the caller can accept. Under TakeParams.Rates, each has its own Task.Start.
	Size int
	// Singly, if set, reports whether only one task of a type may be claimed, because its handler
	// has an outage. The empty name stands for any type.
	Singly func(taskType string) bool
	// Unrecorded, if set, returns the tasks that the caller is running, or whose outcomes it is still trying
	// to record. Take does not return them again, even if their claims have expired.
	Unrecorded func() []*Task
	// NoRecovery leaves all expired claims to later calls and to other workers.
	NoRecovery bool
	// Claimed is set by the store.
	Claimed []*Task
	// Reached can be set by a TaskLimiter whose Take returns no task. The caller must clear it before each claim.
	Reached ReachedLimit

	// Successes is empty unless the store is a TaskExchanger. Size includes their slots.
	Successes []*TaskSuccess

	// Forecast is set if the caller does not expect a task. A store may ignore it.
	Forecast *TaskForecast
}

// TaskForecast lets one query answer the calls of Take for several types. Take does not try to claim a
// task of a type that is not due, unless it has successes to record.
type TaskForecast struct {
	// Types are the values of TakeParams.Type in these calls.
	Types []string
	// Within also counts the tasks that become due in this time, which is at most a minute. Unless it is 0, Take only sets Due.
	Within time.Duration
	// Due is set by the store if it is nil. It reports whether each type has a task to claim or to
	// recover, regardless of rates, holds and groups. A missing type is unknown.
	Due map[string]bool
}

// TaskExchanger is a TaskBatcher whose Take records TaskBatch.Successes in the transaction of its claim.
// For each one that it does not record, it claims one task less.
type TaskExchanger interface {
	// AcceptsSuccesses is like AcceptsBatch. End is not called for a success that Take has recorded.
	AcceptsSuccesses(called Tasks) bool
}

// TaskSuccess is a task whose handler has succeeded.
type TaskSuccess struct {
	Task    *Task
	Outcome Outcome
	// Recorded is set by the store. Otherwise the caller must End the task.
	Recorded bool
}

// Rate is how often tasks may begin, over all workers.
type Rate struct {
	Name  string
	Every time.Duration // from one beginning to the next

	// PerSecond is set only in TakeParams.Cost. It is the amount that the cost allows per second, by which
	// the store recognizes that a debt has arisen under a lower rate. 0: unknown.
	PerSecond float64
}

// Task is a record that one worker has in hand.
type Task struct {
	*outrider.Record // Attempts counts this one, too

	// Group is the task's group, or empty.
	Group string

	// Again says that whoever had it before has not told what became of it: it may have
	// been done.
	Again bool

	// Canceled reports that the task must not be run; see TakeParams.RecoversCanceled. End discards
	// it, unless it keeps its slot.
	Canceled bool

	// LostConnection reports that the task's stored error is a connection that its endpoint closed
	// without a response. The task may have crashed that process, so its last attempt runs alone.
	LostConnection bool

	// Deferred reports that the task's stored error is that of a deferral.
	Deferred bool

	// BadGateway reports that the task has TroubleBadGateway, so that each of its attempts runs alone.
	BadGateway bool

	// MaxAttempts is the limit on its attempts; 0 means unknown. A store sets it if the task has its
	// own limit. Otherwise a task.Worker sets it to the limit of the task's type.
	MaxAttempts int

	// Start is when it is its turn, under the rates that it was taken with.
	Start time.Time

	// Until is when others take it, if it has not ended, and is not renewed.
	Until time.Time

	// Driver is the driver's own.
	Driver any
}

// LastAttempt reports whether the task becomes FAILED if this attempt fails. It is false if the limit is unknown.
func (t *Task) LastAttempt() bool { return t.MaxAttempts > 0 && t.Attempts >= t.MaxAttempts }
