package store

import "time"

// TakeParams describe one claim: the types that the worker wants, and the outcomes that free slots for their tasks.
type TakeParams struct {
	// Types take turns in this order: each gets one task, then each gets a second one, and so on. There can
	// be several only if all have names and the table is outbox_tasks; see TaskFeatures.Native.
	Types []TypeParams

	// Size is the most tasks that the caller can accept, and at least 1. It includes the slots of Outcomes.
	Size int

	// Outcomes are recorded in the transaction of the claim, which saves a commit. They can have any type.
	// For each one that Take does not record, all sizes are one less.
	Outcomes []*TaskOutcome

	// Except has the types that a TypeParams without a name leaves out.
	Except []string

	// ExceptGroups are left out, as if they were held.
	ExceptGroups []TaskGroup

	// Ahead is how long before its start under a rate a task can be claimed. The default and the maximum is a second.
	Ahead time.Duration

	// Singly, if set, reports whether only one task of a type may be claimed, because its handler
	// has an outage. The empty name stands for any type.
	Singly func(taskType string) bool

	// Unrecorded, if set, returns the tasks that the caller has claimed and not ended. Take does
	// not return them again, even if their claims have expired.
	Unrecorded func() []*Task

	// NoRecovery leaves all expired claims to later calls and to other workers. Otherwise a call recovers at most one.
	NoRecovery bool

	// RecoversCanceled reports that the caller can ask a handler that it has not started to stop. A task
	// whose claim has expired after a request to cancel is then returned, instead of being discarded.
	RecoversCanceled bool
}

// TypeParams describe the part of a claim for one type, and the limits that apply to its tasks.
type TypeParams struct {
	// Type is the type of the tasks. If it is empty, they can have any type.
	Type string

	// Size is the most tasks of this type. 0: TakeParams.Size.
	Size int

	// Room ends the turns of this type once the claim has that many tasks of any type. 0: TakeParams.Size.
	Room int

	// AnyOrder reports that the caller runs so many tasks at once that the order within one claim does not matter.
	AnyOrder bool

	// Rates are shared with all claims that use the same names. Each task gets its own Task.Start.
	Rates []Rate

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
	// use, and returns WaitPriority if that leaves none.
	YieldTo []TypeParams

	// Admit, if set, is called for each task of this type before it is claimed. index is the number of tasks of
	// all types that precede it. The type gets no further task once Admit has returned false.
	Admit func(index int, t *Task) bool

	// MaxAttempts is the worker's limit, which a store can record for operators. 0: unknown.
	MaxAttempts int
}

// TakeResult is what a claim has found for one of TakeParams.Types.
type TakeResult struct {
	// Tasks are in the order of their starts.
	Tasks []*Task
	// Wait explains why there are no further tasks.
	Wait TakeWait
}

// TakeWait explains why a claim has no further task of a type. The zero value means that no limit has prevented one.
type TakeWait struct {
	// Reason is WaitConcurrency if the sizes in the parameters left no room. A limit can be the reason although no task is due.
	Reason WaitReason
	// OfType reports that the reason is a limit of this type alone.
	OfType bool
	// For is the time after which the caller should ask again, or 0 if that is unknown. It is set only if there are no tasks.
	For time.Duration
	// Debt, for WaitCost, is the time until the next start, unless a reported cost changes it.
	Debt time.Duration
}

// TaskOutcome is a task that has succeeded, or that will be retried and neither holds a type or group nor keeps its slot.
type TaskOutcome struct {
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

	// PerSecond is set only in TypeParams.Cost. It is the amount that the cost allows per second, by which
	// the store recognizes that a debt has arisen under a lower rate. 0: unknown.
	PerSecond float64
}

// Pace describes when a worker can start further tasks: the first one After the call of Take, and the others Every apart.
// All types of a claim that have a Pace share it.
type Pace struct {
	After, Every time.Duration
	// First reports that the tasks of this type start before those of other types that wait for the same pace.
	First bool
}
