package task

import (
	"context"
	"errors"

	"github.com/outrider-dev/outrider/internal/cause"
	"github.com/outrider-dev/outrider/internal/taskfail"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// try runs a task, and returns its outcome and taskfail.Failure.Responded.
func (w *Worker) try(ctx context.Context, h *hand, j *job) (_ store.Outcome, responded bool) {
	if h.Again && h.Attempts > h.MaxAttempts && j.free == nil { // it has already had its attempt in isolation
		return store.Outcome{State: store.Failed, Attempts: h.MaxAttempts, Class: string(sink.ClassWorkerDied), Message: "the worker crashed or its claim expired during the final attempt"}, false
	}
	err := w.do(ctx, h, j.kind)
	if err == nil && h.completed {
		err = errNotCommitted // or else this outcome changes nothing
	}
	if err == nil {
		return store.Outcome{State: store.Published, Attempts: h.Attempts, Message: h.result}, true
	}
	f, ok := errors.AsType[*taskfail.Failure](err)
	if !ok {
		f = &taskfail.Failure{Err: err, Class: sink.ClassOther}
	}
	if !h.canceled.Load() && isInterruption(err, f) {
		return interruption(ctx, h.Task, j.kind, f), false
	}
	return w.failed(h, j.kind, err, f), f.Responded
}

// isInterruption reports whether a shutdown has caused a handler's error, which contains f. A handler
// that postpones its task keeps that outcome.
func isInterruption(err error, f *taskfail.Failure) bool {
	return f.Interrupted || errors.Is(err, errStopped) && (!f.Free || f.Class == sink.ClassStopped)
}

// interruption returns the outcome of a run that a shutdown has ended.
func interruption(ctx context.Context, t *store.Task, k *kind, f *taskfail.Failure) store.Outcome {
	o := store.Outcome{State: store.Waiting, Attempts: t.Attempts - 1, Class: string(sink.ClassStopped), Message: cause.Interrupted,
		Interrupted: true, KeepSlot: min(f.KeepSlot, k.Timeout)}
	if ctx.Err() == nil { // only the endpoint is stopping, so this worker would send the task again
		o.Due = taskfail.MinDelay
	}
	return o
}

// failed returns the outcome of a handler's other errors.
func (w *Worker) failed(h *hand, k *kind, err error, f *taskfail.Failure) store.Outcome {
	o := store.Outcome{State: store.Waiting, Attempts: h.Attempts, Class: string(f.Class), Message: err.Error(), Due: f.After}
	if f.Class == sink.ClassThrottled && h.Group != "" && f.KeepSlot == 0 {
		o.GroupHold = min(max(f.After, minGroupHold), maxGroupHold)
	}
	switch {
	case h.canceled.Load():
		o.State = store.Discarded
	case errors.Is(err, errStopped), f.Free && !w.usesAttempt(h.Task, f):
		if o.Attempts--; f.Deferred {
			o.Class, o.Message = taskfail.ClassDeferred, f.Error()
		}
		o.KeepSlot, o.Unstarted = min(f.KeepSlot, k.Timeout), f.KeepSlot > 0
	case f.Final, h.LastAttempt():
		o.State = store.Failed
	default:
		o.Due = max(o.Due, w.cfg.Backoff.delay(h.Attempts))
	}
	return o
}
