package ops

import (
	"fmt"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/store"
)

// TaskDetails is what a table stores about a task in addition to its Event. store.TaskDetails
// documents the fields. One is empty if the table has no column for it.
type TaskDetails struct {
	// State is Queued, Scheduled, Retrying, Running, Cancel requested, Completed, Failed, Canceled
	// or Unknown. It is for display; programs use Event.State.
	State       string    `json:"state"`
	Attempt     int       `json:"attempt,omitempty"`
	MaxAttempts int       `json:"max_attempts,omitempty"`
	Worker      string    `json:"worker,omitempty"`
	ClaimedBy   string    `json:"claimed_by,omitempty"`
	ClaimedAt   time.Time `json:"claimed_at,omitzero"`
	DueAt       time.Time `json:"due_at,omitzero"`
	StartedAt   time.Time `json:"started_at,omitzero"`
	FinishedAt  time.Time `json:"finished_at,omitzero"`
	Result      string    `json:"result,omitempty"`
	UniqueKey   string    `json:"unique_key,omitempty"`
	Group       string    `json:"group,omitempty"`
	Priority    int       `json:"priority,omitempty"`
	Replaced    bool      `json:"replaced,omitempty"`

	KeyFreed   bool `json:"key_freed,omitempty"`
	Superseded bool `json:"superseded,omitempty"`

	Batch       string             `json:"batch,omitempty"`
	FailureOf   string             `json:"failure_of,omitempty"`
	FailureTask *store.FailureTask `json:"failure_task,omitempty"`

	CancelRequestedAt time.Time `json:"cancel_requested_at,omitzero"`

	Snooze *store.Snooze `json:"snooze,omitempty"`

	// Errors and UnreadableErrors are omitted from lists.
	Errors           []store.AttemptError `json:"errors,omitempty"`
	UnreadableErrors int                  `json:"unreadable_errors,omitempty"`
}

// newTaskDetails returns nil for an event.
func newTaskDetails(e store.Entry) *TaskDetails {
	t := e.Task
	if t == nil {
		return nil
	}
	d := &TaskDetails{
		State: displayState(e), Attempt: t.Attempt, MaxAttempts: t.MaxAttempts, Worker: t.Worker, ClaimedBy: t.ClaimedBy,
		ClaimedAt: jsonTime(t.ClaimedAt), DueAt: jsonTime(t.DueAt), StartedAt: jsonTime(t.StartedAt), FinishedAt: jsonTime(t.FinishedAt),
		Group: t.Group, Priority: t.Priority, Replaced: t.Replaced, CancelRequestedAt: jsonTime(t.CancelRequestedAt),
		UnreadableErrors: t.UnreadableErrors, UniqueKey: t.UniqueKey, KeyFreed: t.KeyFreed, Superseded: t.Superseded,
		Batch: t.Batch, FailureOf: t.FailureOf, FailureTask: t.FailureTask,
	}
	if e.State == store.Published {
		d.Result = e.Reason
	}
	if s := t.Snooze; s != nil {
		d.Snooze = &store.Snooze{LastAt: jsonTime(s.LastAt), Since: jsonTime(s.Since), Count: s.Count, Message: s.Message}
	}
	for _, a := range t.Errors {
		a.StartedAt, a.EndedAt = jsonTime(a.StartedAt), jsonTime(a.EndedAt)
		d.Errors = append(d.Errors, a)
	}
	return d
}

func (d *TaskDetails) stored() *store.TaskDetails {
	if d == nil {
		return nil
	}
	return &store.TaskDetails{
		Attempt: d.Attempt, MaxAttempts: d.MaxAttempts, Worker: d.Worker, ClaimedBy: d.ClaimedBy, ClaimedAt: d.ClaimedAt,
		DueAt: d.DueAt, StartedAt: d.StartedAt, FinishedAt: d.FinishedAt, Group: d.Group, Priority: d.Priority,
		Replaced: d.Replaced, CancelRequestedAt: d.CancelRequestedAt, Errors: d.Errors, UnreadableErrors: d.UnreadableErrors, UniqueKey: d.UniqueKey,
		Snooze: d.Snooze, KeyFreed: d.KeyFreed, Superseded: d.Superseded, Batch: d.Batch, FailureOf: d.FailureOf, FailureTask: d.FailureTask,
	}
}

// AttemptText returns the number of the running or latest attempt, such as "2 of 5". It is empty
// before the first attempt, and if the number is unknown.
func (d *TaskDetails) AttemptText() string {
	switch {
	case d.Attempt == 0:
		return ""
	case d.MaxAttempts < d.Attempt:
		return fmt.Sprint(d.Attempt)
	}
	return fmt.Sprintf("%d of %d", d.Attempt, d.MaxAttempts)
}

// TaskStateName returns the name under which tasks in a state are displayed, such as Running for
// PUBLISHING. It ignores case, and returns anything else than a state unchanged.
func TaskStateName(state string) string {
	s, ok := filter.ParseState(state)
	if !ok {
		return state
	}
	name := filter.TaskStateName(s)
	return strings.ToUpper(name[:1]) + name[1:]
}

// displayState names the state of an event or task in text.
func displayState(e store.Entry) string {
	switch {
	case e.Task == nil:
		return e.State.String()
	case cancelRequested(e):
		return "Cancel requested"
	}
	return TaskStateName(filter.StateName(e.State))
}

// describeState returns a clause such as "the task is Running".
func describeState(e store.Entry) string {
	if e.Task == nil {
		return "the event is " + displayState(e)
	}
	return "the task is " + displayState(e)
}

// supersededReason says why a redrive leaves out a task for which isSuperseded is true.
const supersededReason = "a newer task has taken its unique key; to run it anyway, select it by its ID"

func isSuperseded(e store.Entry) bool { return e.Task != nil && e.Task.Superseded }

func cancelRequested(e store.Entry) bool {
	return e.State == store.InHand && e.Task != nil && !e.Task.CancelRequestedAt.IsZero()
}
