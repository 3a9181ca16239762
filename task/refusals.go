package task

import (
	"cmp"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sinkkit/refusal"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/internal/text/errtext"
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

// holdsGroup reports whether a postponement concerns the task's group.
func holdsGroup(t *store.Task, f *taskfail.Failure) bool {
	return f.Class == sink.ClassThrottled && f.Kind != taskfail.HoldType && t.Group != ""
}

// recordPostponement decides whether a postponement exceeds Config.MaxPostponements, and whether it holds the task's type.
func (w *Worker) recordPostponement(t *store.Task, f *taskfail.Failure) refusal.Verdict {
	var interval time.Duration // a short delay must not exhaust the allowance sooner
	if f.Kind == taskfail.Postpone {
		interval = w.features.RetryDelay
	}
	if holdsGroup(t, f) { // the store holds the group
		return w.throttledGroups.Refused(refusal.Refusal{Row: t.ID, Group: groupOf(t), Allowance: w.cfg.MaxPostponements, Interval: interval})
	}
	verdict := w.refusals.Refused(refusal.Refusal{
		Row: t.ID, Group: t.Type, Result: sink.Result{Class: f.Class, RetryAfter: f.After, Err: f}, Interval: interval,
		Allowance: w.cfg.MaxPostponements, RetryDelay: maxThrottleBackoff, Pace: f.Class == sink.ClassThrottled, Stated: f.Kind == taskfail.HoldType,
		Ambiguous: f.Ambiguous,
	})
	if verdict.Began {
		w.cfg.Logger.Warn("the handler defers tasks of this type; they wait and use no attempts", "type", t.Type, "error", errtext.Logged(f.Error()))
	}
	return verdict
}

// timeForAnotherTask returns how long after a hold the worker can need for its next claim. The refused
// task waits that much longer, because its priority could otherwise make it the first each time.
func (w *Worker) timeForAnotherTask(k *kind) time.Duration {
	interval := w.cfg.Every
	for _, p := range k.pacers {
		interval = max(interval, p.every)
	}
	return interval + w.cfg.Poll + refusal.ProbeInterval
}

// recordRefusal replaces a failure of the kind Refused, and returns other errors unchanged. The task
// is deferred, unless its endpoint keeps refusing it while it completes others.
func (w *Worker) recordRefusal(t *store.Task, err error) error {
	refused := taskfail.Of(err)
	if refused.Kind != taskfail.Refused {
		return err
	}
	r, delay := refused.Refusal.Result, refused.Refusal.RetryDelay
	verdict := w.refusals.Refused(*refused.Refusal)
	if verdict.Began {
		w.cfg.Logger.Warn("the application refuses tasks of this type; they wait and use no attempts", "type", t.Type,
			"error", errtext.Logged(refused.Error()), "hint", outrider.Hint(r.Err))
	}
	switch {
	case refused.Refusal.Certain: // this instance holds the type, and another one may have the handler
		delay = 0
	case verdict.Counts:
		return taskfail.OfResult(refusal.Counted(r))
	case verdict.Outage && !verdict.Repeated && r.Class != sink.ClassThrottled: // the hold of the type paces the retries
		delay = min(delay, refusal.ProbeInterval)
	}
	f := &taskfail.Failure{Kind: taskfail.Defer, Err: r.Err, After: max(cmp.Or(r.RetryAfter, delay), taskfail.MinDelay)}
	if t.LostConnection && t.LastAttempt() && r.Status == sink.NotSent {
		f.Kind = taskfail.DeferSuspect // the application may be restarting, and the stored error must still isolate this attempt
	}
	return f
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
