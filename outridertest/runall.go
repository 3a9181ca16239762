package outridertest

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// maxRuns ends a test whose handlers keep adding tasks.
const maxRuns = 100_000

// RunAll runs the recorded tasks in order, as RunTask does, and returns the last outcome of each by its ID. It waits for nothing: a failed
// attempt is repeated at once, up to the MaxAttempts of its type or five. It also runs failure handlers, the task that follows
// a completed batch, and what the handlers add through the Recorder. It skips scheduled tasks, and does not repeat a deferred one.
func (r *Recorder) RunAll(types map[string]task.Type) map[string]Outcome {
	r.t.Helper()
	failures := map[string]*store.TaskFailure{}
	for range maxRuns {
		next, batch, found := r.next()
		if !found {
			r.mu.Lock()
			defer r.mu.Unlock()
			return maps.Clone(r.outcomes)
		}
		settings := types[next.Type]
		if failures[next.ID] != nil {
			settings.Do, settings.OnFailed = types[next.Type[:len(next.Type)-len(store.FailureSuffix)]].OnFailed, nil
		}
		if settings.Do == nil {
			r.t.Fatalf("no handler has the type %q", next.Type)
		}
		var run *singleTask
		for attempt := 1; run == nil || run.outcome.State == Retried; attempt++ {
			run = &singleTask{attempt: attempt, maxAttempts: cmp.Or(settings.MaxAttempts, 5), batch: batch, failure: failures[next.ID]}
			run.run(r.t, settings.Do, next)
		}
		r.mu.Lock()
		canceled := slices.ContainsFunc(r.canceled, func(t outrider.Task) bool { return t.ID == next.ID })
		if r.outcomes[next.ID] = run.outcome; run.outcome.State == Failed && settings.OnFailed != nil && !canceled {
			failed := outrider.Task{ID: outrider.NewID(), Type: next.Type + store.FailureSuffix, Payload: next.Payload, ContentType: next.ContentType,
				Headers: next.Headers, Traceparent: next.Traceparent, Unique: next.ID, Group: next.Group, Priority: next.Priority}
			failures[failed.ID] = &store.TaskFailure{ID: next.ID, Key: next.Unique, Group: next.Group, Batch: batch, Class: run.class,
				Error: run.outcome.Message, MayHaveRun: run.attempt > 1 || !run.rejected()}
			r.add(failed, "")
		}
		r.mu.Unlock()
	}
	r.t.Fatal("the handlers keep adding tasks")
	return nil
}

// next completes the batches that wait for nothing, and returns the first task that is due and has not run.
func (r *Recorder) next() (next outrider.Task, batch string, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, b := range r.batches {
		if b.status == "OPEN" && r.counts(b) == [6]int64{3: int64(len(b.members))} {
			if b.status = "COMPLETED"; b.Then != nil {
				r.add(*b.Then, b.Parent)
			}
		}
	}
	i := slices.IndexFunc(r.tasks, func(t outrider.Task) bool {
		return r.outcomes[t.ID].State == "" && t.Delay <= 0 && !t.AvailableAt.After(time.Now())
	})
	if i < 0 {
		return next, "", false
	}
	for _, b := range r.batches {
		if slices.ContainsFunc(b.members, func(m outrider.Task) bool { return m.ID == r.tasks[i].ID }) {
			batch = b.Name
		}
	}
	return r.tasks[i], batch, true
}
