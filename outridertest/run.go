package outridertest

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/taskkit/emptytasks"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// State is what a worker does with a task after an attempt.
type State string

// The states.
const (
	Completed State = "completed" // the handler returned nil
	Retried   State = "retried"   // an error or a panic, which uses an attempt
	Deferred  State = "deferred"  // task.Snooze, Postpone, Throttle or HoldType, which use none
	Failed    State = "failed"    // task.Reject, or an error in the last attempt
)

// Outcome is the result of one attempt of a task.
type Outcome struct {
	State State
	// Err is what the handler returned.
	Err error
	// Message is what the worker stores: the text of task.Result if the task is completed, and
	// otherwise the error message.
	Message string
	// Delay is the delay that the handler requested, if any.
	Delay time.Duration
	// CalledComplete reports whether a call of task.Complete succeeded.
	CalledComplete bool
}

// RunTask runs a handler once, in a real task.Worker and without a database.
//
// task.Complete accepts any transaction, such as a Recorder, and runs no statement. RunTask assumes
// that the transaction was committed if the handler returns nil; Watcher.RunTask checks that.
func RunTask(t testing.TB, handler task.Handler, tsk outrider.Task) Outcome {
	t.Helper()
	return (&singleTask{}).run(t, handler, tsk)
}

// RunTask is like the function RunTask, for a task that the Watcher returned. task.Complete marks
// the task as done in the handler's transaction, which must be able to see the task. The outcome is
// Retried if the handler does not commit. If the task is already done, task.Complete returns
// store.ErrFenced, as it does for a duplicate. No other outcome changes the table.
func (w *Watcher) RunTask(handler task.Handler, tsk outrider.Task) Outcome {
	w.t.Helper()
	id, err := outrider.ParseID(tsk.ID)
	if err != nil {
		w.t.Fatalf("the task has no valid ID; pass one that the Watcher returned: %v", err)
	}
	literal := "'" + id + "'"
	if w.dialect == outrider.MySQL {
		literal = "x" + strings.ReplaceAll(literal, "-", "")
	}
	return (&singleTask{watcher: w, where: " where task_id = " + literal}).run(w.t, handler, tsk)
}

// singleTask is a store.Tasks with one task, which can be claimed once.
type singleTask struct {
	emptytasks.Queue
	watcher *Watcher // nil without a database
	where   string   // selects the task's row

	attempt, maxAttempts int // 0 for the first of many
	batch                string
	failure              *store.TaskFailure

	unclaimed []*store.Task
	stop      context.CancelFunc
	outcome   Outcome
	class     string // of the outcome
	succeeded bool   // the handler returned nil
	err       error  // of the query that checks the commit
}

// claimTime is longer than any test.
const claimTime = 24 * time.Hour

func (s *singleTask) run(t testing.TB, handler task.Handler, tsk outrider.Task) Outcome {
	t.Helper()
	s.unclaimed = []*store.Task{{Until: time.Now().Add(claimTime), Group: tsk.Group, Batch: s.batch, Failure: s.failure, Record: &outrider.Record{Row: "1", Attempts: max(1, s.attempt), CreatedAt: time.Now(), Event: outrider.Event{
		ID: cmp.Or(tsk.ID, outrider.NewID()), AggregateType: "task", AggregateID: tsk.Unique, Type: tsk.Type, Unordered: true,
		Payload: tsk.Payload, ContentType: cmp.Or(tsk.ContentType, defaultContentType), Headers: tsk.Headers, Traceparent: tsk.Traceparent,
	}}}}
	worker, err := task.New(task.Config{
		Tasks: s, MaxAttempts: cmp.Or(s.maxAttempts, math.MaxInt32), Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Do: func(ctx context.Context, claimed *store.Task) error {
			s.outcome.Err = handler(ctx, claimed)
			s.succeeded = s.outcome.Err == nil
			return s.outcome.Err
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	defer stop()
	s.stop = stop
	if worker.Run(ctx); s.err != nil {
		t.Fatalf("cannot check whether the handler committed: %v", s.err)
	}
	return s.outcome
}

// rejected reports whether the handler has returned task.Reject.
func (s *singleTask) rejected() bool {
	return s.outcome.Err != nil && taskfail.Of(s.outcome.Err).Kind == taskfail.Reject
}

// Take gives the task to the first type, because the worker of a test has only the task's own.
func (s *singleTask) Take(_ context.Context, p store.TakeParams) ([]store.TakeResult, error) {
	results := make([]store.TakeResult, len(p.Types))
	results[0].Tasks = s.unclaimed
	s.unclaimed = nil
	return results, nil
}

func (*singleTask) Renew(context.Context, *store.Task) (time.Time, error) {
	return time.Now().Add(claimTime), nil
}

func (s *singleTask) Complete(ctx context.Context, tx outrider.Execer, t *store.Task, result string) error {
	if s.watcher != nil {
		r, err := tx.ExecContext(ctx, "update "+s.watcher.tasks.name+" set status = 'DONE'"+s.where+" and status <> 'DONE'")
		if err != nil {
			return err
		}
		if n, err := r.RowsAffected(); err != nil || n == 0 {
			return fmt.Errorf("task %s is done, or not visible to the transaction: %w", t.ID, cmp.Or(err, store.ErrFenced))
		}
	}
	s.outcome.CalledComplete, s.outcome.Message = true, result
	return nil
}

func (s *singleTask) End(_ context.Context, t *store.Task, o store.Outcome) error {
	defer s.stop()
	if s.outcome.CalledComplete && s.committed() {
		s.outcome.State = Completed
		return store.ErrCompleted
	}
	s.outcome.Message, s.outcome.Delay, s.class = o.Message, o.Due, o.Class
	if o.Deferred { // the worker can have lengthened it
		s.outcome.Delay = taskfail.Of(s.outcome.Err).After
	}
	switch {
	case o.State == store.Published:
		s.outcome.State = Completed
	case o.State == store.Failed:
		s.outcome.State = Failed
	case o.Attempts < t.Attempts:
		s.outcome.State = Deferred
	default:
		s.outcome.State = Retried
	}
	return nil
}

// committed reports whether the transaction that was passed to Complete has committed.
func (s *singleTask) committed() (done bool) {
	if s.watcher == nil {
		return s.succeeded
	}
	s.err = s.watcher.each(func(r PgxRows) error { return r.Scan(&done) }, "select status = 'DONE' from "+s.watcher.tasks.name+s.where)
	return done
}
