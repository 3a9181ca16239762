package store

import "time"

// TakeParams describe one claim: the tasks that the worker wants, the limits that apply to them, and the successes
// whose slots they take.
type TakeParams struct {
	// Type is the type of the tasks. If it is empty, they can have any type that is not in Except.
	Type   string
	Except []string

	// ExceptGroups are left out, as if they were held.
	ExceptGroups []TaskGroup

	// Size is the most tasks that the caller can accept, and at least 1. It includes the slots of Successes.
	Size int

	// AnyOrder reports that the caller runs so many tasks at once that the order within one claim does not matter.
	AnyOrder bool

	// Successes are recorded in the transaction of the claim, which saves a commit. For each one that
	// Take does not record, it claims one task less.
	Successes []*TaskSuccess

	// Rates are shared with all claims that use the same names. Each task gets its own Task.Start.
	Rates []Rate

	// Ahead is how long before its start under Rates a task can be claimed. The default and the maximum is a second.
	Ahead time.Duration

	// Pace is the caller's own rate. Take applies it to Task.Start, so that the shared limits count from the real start.
	Pace Pace

	// GroupLimit is the number of tasks of Type in one group that all workers together can have claimed. 0: any number.
	GroupLimit int

	// Concurrency has limits on the claims of all workers together. In a table that keeps the slots of groups for
	// interrupted tasks and expired claims, these count too; see Outcome.KeepSlot.
	Concurrency []TaskConcurrency

	// GroupEvery is the time between two starts in one group of Type, across all workers. A task is claimed only once
	// the start of its group is due, unless its claim has expired. 0: no limit.
	GroupEvery time.Duration

	// Cost, if its Every is set, is a rate that Tasks.AdjustCost corrects. The claims that share it
	// can have different values of Every. A released task does not return its share.
	Cost Rate

	// YieldTo has the types with a higher priority that share a limit with Type, such as the first of Rates, and
	// that the caller could start now. They omit the shared limits. Take reserves no start that a task of theirs could
	// use, and returns a short wait if that leaves none.
	YieldTo []TakeParams

	// Admit, if set, is called for the tasks that a claim has found, in order, before they are claimed. The claim ends
	// before the first task for which it returns false.
	Admit func(index int, t *Task) bool

	// Singly, if set, reports whether only one task of a type may be claimed, because its handler
	// has an outage. The empty name stands for any type.
	Singly func(taskType string) bool

	// Unrecorded, if set, returns the tasks that the caller has claimed and not ended. Take does
	// not return them again, even if their claims have expired.
	Unrecorded func() []*Task

	// NoRecovery leaves all expired claims to later calls and to other workers.
	NoRecovery bool

	// RecoversCanceled reports that the caller can ask a handler that it has not started to stop. A task
	// whose claim has expired after a request to cancel is then returned, instead of being discarded.
	RecoversCanceled bool

	// MaxAttempts is the worker's limit, which a store can record for operators. 0: unknown.
	MaxAttempts int
}

// TakeWait explains a claim that has returned no task. The zero value means that no task is due.
type TakeWait struct {
	// For is the time until a claim can succeed, or 0 if that is unknown.
	For time.Duration
	// Reached is the limit that has prevented the claim. It is empty for a rate, and for a limit that another claim has locked.
	Reached ReachedLimit
}

// TaskSuccess is a task whose handler has succeeded.
type TaskSuccess struct {
	Task    *Task
	Outcome Outcome
	// Recorded is set by the store. Otherwise the caller must End the task.
	Recorded bool
}

// TaskGroup identifies the tasks of one type in one group.
type TaskGroup struct{ Type, Group string }

// Rate is how often tasks may begin, over all workers.
type Rate struct {
	Name  string
	Every time.Duration // from one beginning to the next

	// PerSecond is set only in TakeParams.Cost. It is the amount that the cost allows per second, by which
	// the store recognizes that a debt has arisen under a lower rate. 0: unknown.
	PerSecond float64
}

// Pace describes when a worker can start further tasks: the first one After the call of Take, and the others Every apart.
type Pace struct{ After, Every time.Duration }
