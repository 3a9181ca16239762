package task

import (
	"cmp"
	"context"
	"errors"

	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/sinkkit/refusal"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// attemptRule decides whether a failure uses an attempt. One that does waits for Config.Backoff and Config.RetryPolicy at least.
type attemptRule int

const (
	attemptUsed    attemptRule = iota
	attemptFinal               // the task is FAILED at once
	attemptFree                // the task is not the cause
	attemptLimited             // free, up to Config.MaxPostponements
)

// storeRule decides the stored error of a failure that uses no attempt, and thereby its delay.
type storeRule int

const (
	storeError        storeRule = iota // under its own class; the task waits for the retry delay at least
	storePostponement                  // as a deferral, but Config.Ended and the metrics get its own class
	storeDeferral                      // under the class "deferred"; the task waits for Failure.After
	storeNothing                       // the error of an earlier attempt stays; the task waits for Failure.After
	storeSnooze                        // the same, and the store can record the snooze separately
	storeInterruption                  // a fixed text; the task is due at once
)

// slotRule decides whether a task still counts toward the limit of its group.
type slotRule int

const (
	slotFreed          slotRule = iota
	slotKept                    // for the handler of this attempt
	slotKeptForEarlier          // for that of an earlier attempt; this one has started none
)

// rules has the consequences of each kind of failure.
var rules = map[taskfail.Kind]struct {
	attempt attemptRule
	stored  storeRule
	slot    slotRule
}{
	taskfail.Retry:          {attemptUsed, storeError, slotFreed},
	taskfail.ErrorResponse:  {attemptUsed, storeError, slotFreed},
	taskfail.Reject:         {attemptFinal, storeError, slotFreed},
	taskfail.Postpone:       {attemptLimited, storePostponement, slotFreed},
	taskfail.HoldType:       {attemptLimited, storePostponement, slotFreed},
	taskfail.GroupThrottled: {attemptLimited, storeDeferral, slotFreed},
	taskfail.Snooze:         {attemptFree, storeSnooze, slotFreed},
	taskfail.SnoozeResponse: {attemptFree, storeSnooze, slotFreed},
	taskfail.Defer:          {attemptFree, storeDeferral, slotFreed},
	taskfail.DeferSuspect:   {attemptFree, storeNothing, slotFreed},
	taskfail.Running:        {attemptFree, storeDeferral, slotKeptForEarlier},
	taskfail.Unsent:         {attemptFree, storeError, slotKeptForEarlier},
	taskfail.Interrupted:    {attemptFree, storeInterruption, slotFreed},
	taskfail.Abandoned:      {attemptFree, storeInterruption, slotKept},
}

// try runs a task, and returns its outcome and whether that shows that its endpoint works.
func (w *Worker) try(ctx, own context.Context, j *job) (_ store.Outcome, responded bool) {
	if o, runs := w.prepare(own, j); !runs {
		return o, false
	}
	err := w.do(own, j)
	if err == nil && j.completed {
		err = errNotCommitted // or else this outcome changes nothing
	}
	if err == nil {
		return store.Outcome{State: store.Published, Attempts: j.Attempts, Message: j.result}, true
	}
	f := *taskfail.Of(err)
	if errors.Is(err, errStopped) {
		f.Kind = kindAfterStop(&f)
	}
	j.ownError = !f.FromSink
	j.rejected = f.Kind == taskfail.Reject && own.Err() == nil && !errors.As(err, new(timeoutError))
	return w.failed(ctx, j, err, &f), f.Kind == taskfail.ErrorResponse || f.Kind == taskfail.SnoozeResponse
}

// prepare counts an attempt that the claim has not counted. It returns the outcome of a task whose handler must not run.
func (w *Worker) prepare(ctx context.Context, j *job) (_ store.Outcome, runs bool) {
	const crashed = "the worker crashed or its claim expired during the final attempt"
	if j.Again && j.Attempts > j.MaxAttempts && !j.alone() { // it has already had its attempt in isolation
		return store.Outcome{State: store.Failed, Attempts: j.MaxAttempts, Class: string(sink.ClassWorkerDied), Message: crashed}, false
	}
	if j.alone() {
		w.cfg.Logger.Info("a task runs alone, because it may have caused a crash; other tasks wait for a few seconds at most", "id", j.ID, "row", j.Row)
	}
	if !j.Uncounted {
		return store.Outcome{}, true
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	switch err := w.cfg.Tasks.CountAttempt(ctx, j.Task); {
	case err == nil:
		return store.Outcome{}, true
	case !errors.Is(err, store.ErrRowRejected):
		w.cfg.Logger.Warn("task released because its attempt could not be counted", "id", j.ID, "row", j.Row, "error", err)
		return store.Outcome{State: store.Pending, Attempts: j.Attempts - 1, Unstarted: true}, false
	case j.Again:
		return store.Outcome{State: store.Failed, Attempts: j.Attempts - 1, Class: string(sink.ClassWorkerDied), Message: crashed + ", and the table rejects another"}, false
	}
	return store.Outcome{State: store.Failed, Attempts: j.Attempts - 1, Class: string(sink.ClassOther), Message: "the task has no attempts left, and the table rejects another"}, false
}

// kindAfterStop returns the kind of a failure whose context a shutdown has ended. A handler that
// postpones its task keeps that outcome.
func kindAfterStop(f *taskfail.Failure) taskfail.Kind {
	switch attempt := rules[f.Kind].attempt; {
	case f.Class == sink.ClassStopped && f.Kind != taskfail.Interrupted: // a sink has canceled its request
		return taskfail.Abandoned
	case attempt == attemptUsed, attempt == attemptFinal:
		return taskfail.Interrupted
	}
	return f.Kind
}

// failed applies the rules to a handler's error, which contains f.
func (w *Worker) failed(ctx context.Context, j *job, err error, f *taskfail.Failure) store.Outcome {
	rule := rules[f.Kind]
	o := store.Outcome{State: store.Waiting, Attempts: j.Attempts, Class: string(f.Class), Message: err.Error(), Due: f.After, Unanswered: f.Unanswered}
	if rule.attempt == attemptLimited && holdsGroup(j.Task, f) {
		o.GroupHold = min(max(f.After, minGroupHold), maxGroupHold)
	}
	var verdict refusal.Verdict
	if rule.attempt == attemptLimited && !j.canceled.Load() && !errors.Is(err, errStopped) {
		verdict = w.recordPostponement(j.Task, f)
	}
	if f.Kind == taskfail.HoldType && max(verdict.Hold, o.Due) > 0 { // otherwise the retry delay applies
		o.Due = max(o.Due, verdict.Hold+w.timeForAnotherTask(j.kind))
	}
	switch {
	case j.canceled.Load():
		o.State = store.Discarded
	case rule.attempt == attemptFree, rule.attempt == attemptLimited && !verdict.Counts:
		o.Attempts--
		rule.stored.apply(&o, f, ctx.Err() != nil)
		if rule.slot != slotFreed {
			o.KeepSlot, o.Unstarted = cmp.Or(f.Timeout, j.kind.Timeout), rule.slot == slotKeptForEarlier
		}
	case rule.attempt == attemptFinal, j.LastAttempt():
		o.State = store.Failed
	default:
		o.Due = max(o.Due, w.cfg.delayAfter(j.Task))
	}
	return o
}

func (r storeRule) apply(o *store.Outcome, f *taskfail.Failure, stopping bool) {
	switch r {
	case storeError:
		return
	case storeInterruption:
		o.Class, o.Message = string(sink.ClassStopped), cause.Interrupted
		o.Interrupted = true
		o.Due = 0
		if !stopping { // only the endpoint is stopping, so this worker would send the task again
			o.Due = taskfail.MinDelay
		}
		return
	case storePostponement:
	case storeNothing, storeSnooze:
		o.Class, o.Snoozed = "", r == storeSnooze
	case storeDeferral:
		o.Class, o.Message = taskfail.ClassDeferred, f.Error()
	}
	o.Deferred = true
	if o.Due = max(o.Due, 0); o.Due > 0 {
		o.Due = max(o.Due, taskfail.MinDelay)
	}
}
