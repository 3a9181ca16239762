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
// Package rowstore implements it, and a release can add methods. To change what one of them does,
// embed *rowstore.Tasks in a type of your own.
//
// It promises no order of starts. A table with priorities prefers the higher ones within a type,
// and lets groups take turns, as types do if the caller names none. Otherwise outbox_tasks prefers
// the tasks that have been due longest. An adopted table puts those first that have never been
// attempted, unless its mapping has a claim order. docs/internals/tasks.md has the invariants.
type Tasks interface {
	// Watch reports new tasks, so that a worker need not wait for its next poll.
	Watcher

	// Features describes what the table can store.
	Features() TaskFeatures

	// Take records p.Outcomes and claims up to p.Size tasks. It returns a result for each of p.Types, which can
	// be missing after an error. The caller must end each task, including any that come with an error.
	Take(ctx context.Context, p TakeParams) ([]TakeResult, error)

	// Forecast reports with one query whether each of some types has a task to claim or to recover, regardless
	// of limits and holds. It also counts the tasks that become due within a time of at most a minute.
	// A type that is missing from the result is unknown, and its claim shows whether there is an error.
	Forecast(ctx context.Context, types []TypeParams, within time.Duration) map[string]bool

	// CountAttempt stores the attempt of a task that is Uncounted. Call it just before the handler.
	// ErrRowRejected means that the table allows no further attempt, for example by a constraint.
	CountAttempt(ctx context.Context, t *Task) error

	// Renew extends a task's claim, and returns its new expiry. It returns the zero time if another
	// transaction still locks the row after a short wait. While Complete has locked the row, no other
	// worker can claim it. ErrCompleted and ErrFenced are as in End.
	Renew(ctx context.Context, t *Task) (until time.Time, err error)

	// StopRequests returns those of some claimed tasks that an operator or the application has asked to stop, or whose batch is canceled.
	StopRequests(ctx context.Context, tasks []*Task) ([]*Task, error)

	// Complete notes in a transaction of the caller's that a task is done. ErrFenced: it is
	// not its worker's any more, nothing was written, and nothing else of the transaction may
	// be committed.
	Complete(ctx context.Context, tx outrider.Execer, t *Task, result string) error

	// End records an outcome that Take has not recorded: Published, Waiting, Failed or Discarded, with the number of
	// attempts that the task has then; or Pending, which releases a task that has not started.
	// ErrCompleted: Complete was called for it, and its transaction committed. ErrFenced: it is
	// not its worker's any more, or somebody has changed it. Nothing was written then. After
	// another error it may be called again.
	End(ctx context.Context, t *Task, o Outcome) error

	// AdjustCost moves the next start under a TypeParams.Cost: later if by is positive, and otherwise earlier.
	// It can wait for a lock. After an error, the adjustment may have been applied.
	AdjustCost(ctx context.Context, name string, by time.Duration) error

	// ReportTroubles replaces the reports of some tasks that Take has returned. An empty Kind withdraws
	// a report. The others expire after lifetime.
	ReportTroubles(ctx context.Context, troubles map[*Task]TaskTrouble, lifetime time.Duration) error

	// Warnings describes the conditions that need an operator. Workers call it every minute, and log the changes.
	Warnings(ctx context.Context) ([]string, error)

	// FollowPause calls apply with whether an operator has paused the workers, until stop is called or ctx ends.
	// Meanwhile it publishes the caller's report for operators.
	FollowPause(ctx context.Context, log *slog.Logger, report WorkerReport, apply func(paused bool)) (stop func())

	// ValidateSchedule checks the name and the rule of a schedule.
	ValidateSchedule(s Schedule) error

	// RunSchedules records the caller's declarations, and enqueues the occurrences that are due. It requires
	// TaskFeatures.Native. Each occurrence is enqueued once, also with concurrent callers and after an error, unless
	// an operator has paused its schedule. Without a declaration other than "-", a missing privilege is
	// not an error. The result is valid also with an error.
	RunSchedules(ctx context.Context, p ScheduleParams) (ScheduleResult, error)

	// CheckFailureHandlers returns an error with a hint unless End can apply Outcome.OnFailed.
	CheckFailureHandlers(ctx context.Context) error

	// EndBatches completes those of some batches whose members have all completed, and returns how many it has ended. Each
	// batch ends once, also with concurrent callers and after an error. Without names, it examines a part of all open batches
	// instead, and discards the members of canceled ones. It requires TaskFeatures.Native.
	EndBatches(ctx context.Context, names []string) (int, error)

	// Clean removes some of the tasks that were done so long ago, or discarded, and tells how
	// many; 0: there are no more.
	Clean(ctx context.Context, keep time.Duration) (int, error)
}

// TaskFeatures describes a table of tasks.
type TaskFeatures struct {
	// Native reports that the table is outbox_tasks. An adopted table has no groups, schedules or requests to stop.
	Native bool
	// Delays reports that a task can wait for longer than RetryDelay; see Outcome.Due.
	Delays bool
	// SharedHolds reports that End applies Outcome.Hold in all workers. A retry of a task ends the hold of its type.
	SharedHolds bool
	// RetryDelay is the shortest wait after a failed attempt.
	RetryDelay time.Duration
}

// ErrCompleted says that a task's own transaction has ended it.
var ErrCompleted = errors.New("the task is already completed")

// Task is a record that one worker has in hand.
type Task struct {
	*outrider.Record // Attempts counts this one, too

	// Group is the task's group, or empty.
	Group string

	// Batch is the name of the batch of which the task is a member, or empty.
	Batch string

	// BatchCanceled reports that the task must not start, because its batch is canceled. End then discards it.
	BatchCanceled bool

	// Failure is set only in a failure task, which has the payload of the task that has failed.
	Failure *TaskFailure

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

	// Uncounted reports that the attempt is beyond the task's limit, and that the claim has not stored it. Such an attempt
	// is the task's last chance, which a crash before the start of its handler must not use; see Tasks.CountAttempt.
	Uncounted bool

	// MaxAttempts is the limit on its attempts; 0 means unknown. A store sets it if the task has its
	// own limit. Otherwise a task.Worker sets it to the limit of the task's type.
	MaxAttempts int

	// Start is when it is its turn, under the rates that it was taken with.
	Start time.Time

	// Until is when others take it, if it has not ended, and is not renewed.
	Until time.Time

	// Blocked, if the worker sets it, is called repeatedly while End waits for another transaction's lock on the row.
	Blocked func()

	// Driver is the driver's own.
	Driver any
}

// LastAttempt reports whether the task becomes FAILED if this attempt fails. It is false if the limit is unknown.
func (t *Task) LastAttempt() bool { return t.MaxAttempts > 0 && t.Attempts >= t.MaxAttempts }
