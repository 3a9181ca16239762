package tasks

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// enqueuesFailure reports whether the outcome of a locked task makes it FAILED, and asks for a failure task.
func (s *settlement) enqueuesFailure() bool {
	return s.outcome.OnFailed != nil && s.outcome.State == store.Failed && !s.stored.replaced && !s.stored.canceled
}

// enqueueFailures inserts the failure tasks for those of some outcomes that the database has accepted.
//
// The unique key of a failure task is the ID of the task that has failed. That lets a redrive find it, and
// allows only one at a time.
func (r *recorder) enqueueFailures(t *state.Tx, all []*settlement) error {
	var tasks []state.NewTask
	for _, s := range all {
		if !s.enqueuesFailure() || t.Rejected.Has(s.row.Key) {
			continue
		}
		failed, attempts := &s.row.Record, s.endedAttempts(r.attempts.worker)
		failure, err := json.Marshal(store.TaskFailure{ID: failed.ID, Key: failed.AggregateID, Group: s.group, Batch: s.batch, Class: s.outcome.Class,
			Error: state.Truncate(store.CleanText(cause.Display(s.outcome.Message)), store.MaxMessage), MayHaveRun: s.mayHaveRun()})
		if err != nil {
			return err
		}
		task := state.NewTask{ID: outrider.NewID(), Type: failed.Type + store.FailureSuffix, Payload: failed.Payload, ContentType: failed.ContentType,
			Failure: string(failure), Unique: failed.ID, Group: s.group, Priority: s.priority}
		if task.Headers, err = headersOf(failed); err != nil {
			return err
		}
		var own bool
		if task.Delay, own = s.remainingTimeout(attempts, r.attempts.worker); task.Delay > 0 && own {
			s.delayedFailure.Store(&task.ID)
		}
		tasks = append(tasks, task)
	}
	return r.o.InsertTasks(t, tasks)
}

func headersOf(r *outrider.Record) (string, error) {
	headers := map[string]string{}
	if maps.Copy(headers, r.Headers); r.Traceparent != "" {
		headers["traceparent"] = r.Traceparent
	}
	if len(headers) == 0 {
		return "", nil
	}
	encoded, err := json.Marshal(headers)
	return string(encoded), err
}

// endedAttempts returns the stored attempts of a task, also from before a redrive, followed by the one that has just failed.
// A line that cannot be read is an attempt without a class.
func (s *settlement) endedAttempts(worker string) (attempts []store.AttemptError) {
	_, lines := state.CutSnoozeLine(s.attempt.earlierErrors)
	for line := range strings.Lines(lines) {
		var a store.AttemptError
		_ = json.Unmarshal([]byte(line), &a)
		attempts = append(attempts, a)
	}
	return append(attempts, store.AttemptError{Worker: worker, EndedAt: timeOf(s.attempt.now), Class: s.outcome.Class, Unanswered: s.outcome.Unanswered})
}

// mayHaveRun is false only if the task's first run has ended with a rejection. Every other run leaves a trace in the
// row: a failure, an interruption or a snooze in errors, and a deferral or hold in error. The class of an earlier
// failure proves nothing, because an endpoint's exception and its rejection have the same one.
func (s *settlement) mayHaveRun() bool {
	ranEarlier := s.attempt.earlierErrors != "" || s.hadError || !s.row.Record.ReplayedAt.IsZero()
	return ranEarlier || !s.outcome.OnFailed.Rejected
}

// remainingTimeout returns for how long the handlers of some attempts are assumed to continue. own
// reports that this worker has started all such handlers.
func (s *settlement) remainingTimeout(attempts []store.AttemptError, worker string) (remaining time.Duration, own bool) {
	own = true
	for _, a := range attempts {
		left := a.EndedAt.Add(s.outcome.OnFailed.Timeout).Sub(timeOf(s.attempt.now))
		if left > 0 && s.mayHaveContinued(a) {
			remaining = max(remaining, left)
			own = own && a.Worker == worker
		}
	}
	return remaining, own
}

// mayHaveContinued reports whether a handler can have outlasted its attempt. Release 0.10.0 has recorded only the class
// of a timeout, and a worker that crashes records nothing.
func (s *settlement) mayHaveContinued(a store.AttemptError) bool {
	class := sink.Class(a.Class)
	return a.Unanswered || class == sink.ClassTimeout || class == sink.ClassWorkerDied && s.outcome.OnFailed.Remote
}

// AwaitsHandler reports whether the failure task of a task waits only for handlers that this worker has started.
func (q *Queue) AwaitsHandler(task *store.Task) bool {
	c, err := claimOf(task)
	return err == nil && c.delayedFailure.Load() != nil
}

// HandlerEnded makes such a failure task due, unless it has been attempted.
func (q *Queue) HandlerEnded(ctx context.Context, task *store.Task) error {
	c, err := claimOf(task)
	if err != nil || c.delayedFailure.Load() == nil {
		return err
	}
	o := q.o
	err = o.DB.Write(ctx, func(t *state.Tx) error {
		keys, err := o.Keys.Select(t, o.Quoted+` where task_id = `+state.TaskIDArgument(o.Dialect), *c.delayedFailure.Load())
		if err != nil {
			return err
		}
		return o.Rows.Update(t, keys, o.Rows.Change().Due(), o.Where.Pending+` and started_at is null`)
	})
	if err != nil {
		return fmt.Errorf("rowstore: release the failure task of task %s: %w", task.Row, err)
	}
	return nil
}
