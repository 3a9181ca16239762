package task

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// mustNotStart reports whether the worker is stopping or paused, or a task's type is throttled.
func (w *Worker) mustNotStart(ctx context.Context, j *job) bool {
	return ctx.Err() != nil || w.paused.Load() || w.refusals.Throttled(j.Type) > 0
}

// releaseOf returns the outcome of a task whose handler must not be called.
func (w *Worker) releaseOf(ctx context.Context, j *job) (o store.Outcome, released bool) {
	o = store.Outcome{State: store.Pending, Attempts: j.Attempts - 1, Unstarted: true}
	switch {
	case j.deferred:
		o.State, o.Due = store.Waiting, suspectDelay
	case j.unwanted, j.BatchCanceled && !j.Canceled, w.mustNotStart(ctx, j):
	case !j.Until.IsZero() && !time.Now().Before(j.Until): // another worker may have claimed it
		w.cfg.Logger.Warn("task released because its claim expired before the handler could start", "id", j.ID, "row", j.Row)
		o.Unstarted = false
	default:
		return store.Outcome{}, false
	}
	return o, true
}

// unwanted implements startQueue.unwanted. During an outage, only the probe starts.
// Neither an outage nor a group's hold releases an expired claim, because that would erase the evidence of a crash.
func (s *scheduler) unwanted(ctx context.Context) func(*job) bool {
	types, groups := s.refusals.Held(), map[string]bool{}
	for _, group := range s.queue.holders {
		groups[group] = true
	}
	stopped := ctx.Err() != nil || s.paused.Load()
	if !stopped && len(types)+len(groups) == 0 {
		return nil
	}
	return func(j *job) bool {
		switch {
		case stopped:
			return true
		case types[j.Type] > 0:
			return !j.probe && !j.Again || s.mustNotStart(ctx, j)
		}
		return groups[groupOf(j.Task)] && !j.Again
	}
}
