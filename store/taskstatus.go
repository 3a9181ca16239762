package store

import "time"

// MaxAttemptErrors is the number of failed attempts that a task keeps. Older ones are dropped.
const MaxAttemptErrors = 25

// AttemptError is a failed attempt of a task. The column outbox_tasks.errors has one on each line,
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
}

// GroupHold is a group of tasks that no worker claims, because its handler is throttled.
type GroupHold struct {
	Type      string        `json:"type"`
	Group     string        `json:"group"`
	Remaining time.Duration `json:"remaining_ns"`
}

// ScheduleStatus describes a recurring task.
type ScheduleStatus struct {
	Name string `json:"name"`
	Type string `json:"type"`
	// Rule is the cron expression with its time zone, or the interval, for display.
	Rule string `json:"rule"`
	// LastAt is the last occurrence that was enqueued, and LastTask is the ID of its task.
	LastAt   time.Time `json:"last_at,omitzero"`
	LastTask string    `json:"last_task,omitempty"`
	// NextAt is zero if no worker has computed it.
	NextAt time.Time `json:"next_at,omitzero"`
	// Problem is the reason why occurrences are not enqueued, if one is known.
	Problem string `json:"problem,omitempty"`
}
