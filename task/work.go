package task

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/sinkkit/refusal"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcost"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/internal/text/errtext"
	"github.com/outrider-dev/outrider/store"
)

// Why a handler's context ends.
var (
	errStopped = errors.New("the worker is shutting down")
	errLost    = errors.New("the worker lost its claim on the task")
)

var errNoHandler = errors.New("task: the context does not come from a Worker's call to a Handler; for events, use package inbox")

var errNoReturn = errors.New("the handler exited without returning (runtime.Goexit)")

var errNotCommitted = errors.New("the transaction passed to Complete was not committed")

// jobKey finds the job in the context of its handler.
type jobKey struct{}

// Complete notes that the task is done in the transaction that writes what came of it: both
// exist, or neither does, however often the task is done. ctx is the Handler's. Call it last,
// since others who look at the task wait for the transaction from then on, and return nil
// once that is committed. A pool is refused with outrider.ErrNoTransaction.
//
// store.ErrFenced says that another worker owns the task, or that its row in an adopted table
// has changed since the handler received it: the transaction has to be
// rolled back, and with it what was written. On PostgreSQL with repeatable read, a transaction that
// began long before has to begin anew: the task was renewed since.
func Complete(ctx context.Context, tx outrider.Execer) error {
	j, ok := ctx.Value(jobKey{}).(*job)
	if !ok {
		return errNoHandler
	}
	if err := outrider.CheckTransaction(tx); err != nil {
		return fmt.Errorf("task: Complete: %w", err)
	}
	j.mu.Lock()
	result := j.result
	j.mu.Unlock()
	if err := j.tasks.Complete(ctx, tx, j.Task, result); err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.completed = true
	return nil
}

// Result keeps what came of a task, for people: that there was nothing to do, say, which is
// something else than a failure. It is kept once the task is done, by tables with a column for
// it. Call it before Complete. A text that exceeds 1 MiB or its column is stored with outrider.TruncatedMark at its end.
func Result(ctx context.Context, text string) error {
	j, ok := ctx.Value(jobKey{}).(*job)
	if !ok {
		return errNoHandler
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.result = text
	return nil
}

// attempt runs or releases a job, and returns its outcome. took is 0 if it was released. own is the parent of its handler's context.
func (w *Worker) attempt(ctx, own context.Context, j *job) (o store.Outcome, took time.Duration) {
	t, began := j.Task, time.Now()
	o, released := w.releaseOf(ctx, j)
	if released {
		w.settleCost(j, o, taskcost.Report{})
		return o, 0
	}
	o, responded := w.try(ctx, own, j)
	o.Cost = w.settleCost(j, o, j.cost.Report())
	succeeded := o.State == store.Published || j.completed
	if snoozed := o.Deferred && o.Class == ""; succeeded || snoozed {
		w.refusals.Accepted(refusal.Response{Row: t.ID, Group: t.Type, Began: began, Success: succeeded}, t.Deferred)
	}
	if succeeded || responded || o.State == store.Failed {
		w.recordResponse(t, began, succeeded)
	}
	if o.State == store.Failed {
		o.OnFailed = j.failureRequest()
	}
	if o.State == store.Waiting && w.features.SharedHolds {
		o.Hold = w.refusals.Share(t.Type)
	}
	return o, max(1, time.Since(began))
}

// report passes a recorded outcome to the log and to Config.Ended.
func (w *Worker) report(j *job, o store.Outcome, began time.Time) {
	if j.completed {
		o = store.Outcome{State: store.Published, Attempts: j.Attempts, Message: j.result, Cost: o.Cost}
	}
	if j.Batch != "" && o.State == store.Published {
		w.batches.add(j.Batch)
	}
	w.tell(j, o)
	if w.cfg.Ended != nil {
		w.cfg.Ended(j.Task, o, time.Since(began))
	}
}

// tell says what became of a task, if people should know.
func (w *Worker) tell(j *job, o store.Outcome) {
	if o.State == store.Published {
		return
	}
	t := j.Task
	var message any = errtext.Logged(cause.Display(o.Message))
	if j.ownError {
		message = errtext.Own(cause.Display(o.Message))
	}
	log := w.cfg.Logger.With("id", t.ID, "row", t.Row, "attempt", t.Attempts, "type", t.Type)
	if t.Group != "" {
		log = log.With("group", t.Group)
	}
	switch {
	case o.State == store.Failed:
		log.Error("task marked FAILED; retry or skip it", "class", o.Class, "error", message)
	case o.State == store.Discarded:
		log.Info("task canceled")
	case o.Interrupted:
		log.Info("task interrupted by a shutdown; it will run again, and has used no attempt")
	case o.State == store.Waiting && o.Attempts < t.Attempts:
		log.Info("task deferred", "why", message)
	case o.State == store.Waiting:
		log.Warn("task failed and will be retried", "class", o.Class, "error", message)
	}
}

// do calls the handler. A panic is an error, and so is
// the end of the goroutine, as by a test that fails.
func (w *Worker) do(ctx context.Context, j *job) error {
	deadline := time.Now().Add(j.kind.Timeout)
	own, stop := context.WithDeadlineCause(taskcost.With(context.WithValue(ctx, jobKey{}, j), &j.cost), deadline, j.kind.timedOut)
	defer stop()
	defer j.keepLater(ctx, j.kind.Timeout+w.cfg.Grace)() // a handler that ignores its context can still succeed
	returned := make(chan error, 1)
	go func() {
		err := errNoReturn
		defer func() { returned <- err }()
		err = w.recordRefusal(j.Task, taskfail.Guard(w.cfg.Logger, "task handler panicked", j.ID, func() error { return j.kind.Do(own, j.Task) }))
	}()
	err := <-returned
	if !time.Now().Before(deadline) { // a connection can report the deadline before the context does
		<-own.Done()
	}
	if err == nil || own.Err() == nil {
		return err
	}
	return withCause(own, err)
}

// withGrace returns a context with the values of ctx, which ends some time after end, with the cause errStopped. The caller must call release.
func withGrace(ctx, end context.Context, grace time.Duration) (_ context.Context, release func()) {
	longer, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(end, func() {
		if pause(longer, grace) {
			cancel(errStopped)
		}
	})
	return longer, func() { stop(); cancel(nil) }
}

// keepLater runs keep for at most limit, until stop is called. Most tasks end before their first
// renewal, so it starts no goroutine until then.
func (j *job) keepLater(ctx context.Context, limit time.Duration) (stop func()) {
	keeping, end := context.WithCancel(context.WithoutCancel(ctx))
	deadline, over := time.Now().Add(limit), make(chan struct{})
	timer := time.AfterFunc(min(time.Until(j.until)/10, time.Second), func() {
		defer close(over)
		keeping, end := context.WithDeadline(keeping, deadline)
		defer end()
		j.keep(keeping)
	})
	return func() {
		if end(); !timer.Stop() {
			<-over
		}
	}
}

// keep renews a task for as long as it is in hand. Where that cannot be, the handler is to end
// shortly before others take it.
func (j *job) keep(ctx context.Context) {
	early := min(time.Until(j.until)/10, 5*time.Second)
	for {
		left := time.Until(j.until) - early
		if left <= 0 {
			j.cancel(timeoutError{", because its claim could not be extended (stuck_after)"})
			return
		}
		if !pause(ctx, min(left, max(left/3, early))) {
			return
		}
		renewing, stop := context.WithTimeout(ctx, max(left/3, early))
		until, err := j.tasks.Renew(renewing, j.Task)
		stop()
		switch {
		case err == nil && until.After(j.until):
			j.until = until
		case errors.Is(err, store.ErrCompleted):
			return
		case errors.Is(err, store.ErrFenced):
			j.cancel(errLost)
			return
		}
	}
}
