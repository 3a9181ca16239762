package store

import "time"

// MaxAttemptErrors is the number of failed attempts that a task keeps. Older ones are dropped.
const MaxAttemptErrors = 25

// AttemptError is a failed or interrupted attempt of a task. The column outbox_tasks.errors has one on each line,
// as JSON, with the oldest first.
type AttemptError struct {
	Attempt int    `json:"attempt"`
	Worker  string `json:"worker,omitempty"`
	// StartedAt and EndedAt are by the database's clock. After a crash, EndedAt is the last renewal of the claim.
	StartedAt time.Time `json:"started_at,omitzero"`
	EndedAt   time.Time `json:"ended_at,omitzero"`
	Class     string    `json:"class"`
	// Message can quote the payload.
	Message string `json:"error"`
	// Interrupted reports a run that ended with its worker's shutdown. It has not used the attempt.
	Interrupted bool `json:"interrupted,omitempty"`
	// Unanswered reports that the run has ended without the answer of its handler, which may have continued.
	Unanswered bool `json:"unanswered,omitempty"`
}

// Verb is "failed" or "was interrupted".
func (a AttemptError) Verb() string {
	if a.Interrupted {
		return "was interrupted"
	}
	return "failed"
}

// Snooze describes the snoozes of an unfinished task since its last failed attempt.
type Snooze struct {
	// LastAt is the time of the latest snooze, by the database's clock.
	LastAt time.Time `json:"last_at"`
	// Since is the time of the first one. It, Count and Message are zero if only LastAt is recorded.
	Since time.Time `json:"since,omitzero"`
	Count int64     `json:"count,omitempty"`
	// Message is that of the latest snooze. It can quote the payload.
	Message string `json:"message,omitempty"`
}

// TaskDetails is what a table stores about a task in addition to its Entry. A field is zero if
// the table has no column for it.
type TaskDetails struct {
	// Attempt is the number of the running or latest attempt, whereas Entry.Attempts counts only
	// failures. It is 0 before the first attempt, and while Replaced is set.
	Attempt, MaxAttempts int
	// Worker is the host and process of that attempt.
	Worker string
	// ClaimedBy identifies its claim. ClaimedAt is when the claim was made, renewed or ended.
	ClaimedBy string
	ClaimedAt time.Time
	// ClaimExpired reports that the claim of a running task is old enough for another worker to take it over.
	ClaimExpired bool
	// StuckAfter is the time from ClaimedAt until that claim expires. It is set only for a running task.
	StuckAfter time.Duration
	// BehindNewFor is for how long a pending task has been due, if all new tasks go before it; see NewTasksFirst.
	BehindNewFor time.Duration

	DueAt, StartedAt, FinishedAt time.Time

	// UniqueKey is set only in outbox_tasks. The aggregate ID of an adopted table is not such a key.
	UniqueKey string
	// KeyFreed reports that the task has failed and no longer holds UniqueKey. Superseded reports
	// that a newer task has taken the key since then, so that running this one could repeat its work.
	KeyFreed, Superseded bool

	// Batch is the batch of which the task is a member.
	Batch string
	// FailureOf is set in a failure task. It is the ID of the task that has failed.
	FailureOf string
	// FailureTask is nil unless a worker has enqueued a failure task for this one.
	FailureTask *FailureTask

	Group    string
	Priority int
	// Replaced reports that the application has replaced a running task, which runs once more afterward.
	Replaced bool
	// CancelRequestedAt is set only while the task is running.
	CancelRequestedAt time.Time
	// Snooze is nil unless the table shows that the task snoozes. Only outbox_tasks can.
	Snooze *Snooze

	// Errors has the failed attempts, oldest first. UnreadableErrors counts the stored ones that
	// are malformed. Only Inspector.Show sets them.
	Errors           []AttemptError
	UnreadableErrors int
}

// TaskPhase is the status of a task, without the distinctions between pending ones.
type TaskPhase string

// The values of TaskPhase.
const (
	PhasePending   TaskPhase = "pending"
	PhaseRunning   TaskPhase = "running"
	PhaseCompleted TaskPhase = "completed"
	PhaseFailed    TaskPhase = "failed"
	PhaseCanceled  TaskPhase = "canceled"
)

// FailureTask describes the latest failure task of a task, or an earlier one that is running.
type FailureTask struct {
	// Row and Phase are empty if retention has deleted it.
	Row   string    `json:"row,omitempty"`
	Phase TaskPhase `json:"phase,omitempty"`
	// HasRun reports that one of the task's failure tasks has an attempt or has completed, or that all are deleted.
	HasRun bool `json:"has_run"`
}

// GroupHold is a group of tasks that no worker claims, because its handler is throttled.
type GroupHold struct {
	Type      string        `json:"type"`
	Group     string        `json:"group"`
	Remaining time.Duration `json:"remaining_ns"`
}

// TaskQueue counts the due tasks of one type, group and priority that wait to start.
type TaskQueue struct {
	Type, Group string
	Priority    int
	// Rest reports that these are further tasks of the type, whose groups and priorities were not read.
	Rest  bool
	Tasks Count
}

// NewTasksFirst describes the due tasks of an adopted table without a claim order. Its workers claim a task that was
// retried, snoozed or given a time only while no new task is waiting.
type NewTasksFirst struct {
	// ClaimOrder is the line of the mapping that ends this.
	ClaimOrder string
	// NewTypes has the types of the new tasks that were examined.
	NewTypes map[string]bool
	// Behind has up to MaxRows of the other tasks. Of their details, only BehindNewFor is set.
	Behind []Entry
}

// TaskRow is the row ID and the state of a task.
type TaskRow struct {
	Row   string
	State State
}

// ScheduleStatus describes a recurring task.
type ScheduleStatus struct {
	Name string `json:"name"`
	Type string `json:"type"`
	// Rule is the cron expression with its time zone, or the interval, for display.
	Rule string `json:"rule"`
	// Off reports that the rule is "-".
	Off bool `json:"off,omitempty"`
	// LastAt is the last occurrence that was enqueued, or a later manual start. LastTask is the ID of its task.
	LastAt   time.Time `json:"last_at,omitzero"`
	LastTask string    `json:"last_task,omitempty"`
	// LastUnfinished reports that LastTask is pending or running, so that occurrences are skipped.
	LastUnfinished bool `json:"last_unfinished,omitempty"`
	// SkippingSince is the first occurrence that was skipped because of LastTask, until that task has finished.
	SkippingSince time.Time `json:"skipping_since,omitzero"`
	// Skipped counts all occurrences that were skipped because of an unfinished task.
	Skipped int64 `json:"skipped,omitempty"`
	// NextAt is zero if no worker has computed it, or if the rule is off.
	NextAt time.Time `json:"next_at,omitzero"`
	// Undeclared reports that no worker has declared it for a minute. Its NextAt is then zero, except
	// while it is overdue and no worker of its type has ended it; see ScheduleParams.Prune.
	Undeclared bool `json:"undeclared,omitempty"`
	// Problem is the reason why occurrences are not enqueued, if one is known.
	Problem string `json:"problem,omitempty"`
}
