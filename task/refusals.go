package task

import (
	"errors"
	"time"

	"github.com/outrider-dev/outrider/internal/sinkkit/refusal"
	"github.com/outrider-dev/outrider/internal/taskfail"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// The hold of a throttled group is within these limits.
const minGroupHold, maxGroupHold = time.Second, time.Hour

// maxThrottleBackoff limits the wait of a type that is throttled without a requested delay.
const maxThrottleBackoff = 30 * time.Second

// Outage returns the start and the latest error of the longest current outage, or a nil error. A type has
// an outage from the third task in a row that is postponed or throttled. It can be called while Run is running.
func (w *Worker) Outage() (since time.Time, err error) { return w.refusals.Outage() }

// usesAttempt records a postponement, and reports whether it exceeds Config.MaxPostponements.
// Repeated throttling also holds back the task's type.
func (w *Worker) usesAttempt(t *store.Task, f *taskfail.Failure) bool {
	if f.Class == "" || f.KeepSlot > 0 { // a snooze, a deferral, or a task that is still running
		return false
	}
	if f.Class == sink.ClassThrottled && t.Group != "" { // the store holds the group
		return w.throttledGroups.Refused(refusal.Refusal{Row: t.ID, Group: groupOf(t), Allowance: w.cfg.MaxPostponements}).Counts
	}
	return w.refusals.Refused(refusal.Refusal{
		Row: t.ID, Group: t.Type, Result: sink.Result{Class: f.Class, RetryAfter: f.After, Err: f},
		Allowance: w.cfg.MaxPostponements, RetryDelay: maxThrottleBackoff, Pace: f.Class == sink.ClassThrottled,
	}).Counts
}

// recordRefusal replaces a taskfail.Refusal with its consequence. It returns other errors unchanged.
func (w *Worker) recordRefusal(err error) error {
	if r, ok := errors.AsType[*taskfail.Refusal](err); ok {
		return r.Decide(w.refusals.Refused(r.Refusal))
	}
	return err
}

// recordResponse records a result other than a refusal, which ends the outage of the task's type and group.
func (w *Worker) recordResponse(t *store.Task, began time.Time, success bool) {
	if w.refusals.Responded(refusal.Response{Row: t.ID, Group: t.Type, Began: began, Success: success}) {
		w.cfg.Logger.Info("tasks of this type are accepted again", "type", t.Type)
	}
	if t.Group != "" {
		w.throttledGroups.Responded(refusal.Response{Row: t.ID, Group: groupOf(t), Began: began, Success: success})
	}
}

func groupOf(t *store.Task) string { return t.Type + "\x00" + t.Group }
