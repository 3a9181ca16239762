package tasks

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/history"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// recorder records the outcomes of tasks.
type recorder struct {
	o          *state.Outbox
	retryDelay time.Duration
	isolation  *isolation
	owners     ownership
	contents   contentGuard
	reuse      *history.Reuse
	// qualified is for a handler's transaction, which has the application's search path or default database.
	qualified *state.EventRows
}

// handlerTx is a handler's transaction. It supports only ExecContext.
type handlerTx struct {
	sqldb.Conn
	to outrider.Execer
}

func (h handlerTx) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return h.to.ExecContext(ctx, query, args...)
}

// Complete implements store.Tasks. A task whose content has changed stays claimed, and the error
// makes the handler roll back its transaction.
func (r *recorder) Complete(ctx context.Context, to outrider.Execer, task *store.Task, result string) error {
	c, err := claimOf(task)
	if err != nil {
		return err
	}
	t := &state.Tx{Tx: r.o.DB.On(ctx, handlerTx{to: to})}
	unchanged, args := r.contents.unchanged(c)
	err = r.finish(t, r.qualified, c.keys(), result, r.owners.owned()+unchanged, append([]any{c.fence}, args...))
	if err == nil && t.Affected == 0 {
		err = store.ErrFenced
	}
	if err != nil {
		return fmt.Errorf("rowstore: complete task %s: %w", task.Row, err)
	}
	c.completing.Store(true)
	return nil
}

// End implements store.Tasks.
func (r *recorder) End(ctx context.Context, task *store.Task, outcome store.Outcome) error {
	c, err := claimOf(task)
	if err != nil {
		return err
	}
	var rejected error
	err = r.o.Isolation.Write(ctx, r.o.DB, func(t *state.Tx) error {
		if err := r.owners.checkServer(t, c); err != nil {
			return err
		}
		before := t.Affected
		switch err := r.write(t, c, outcome); {
		case t.Rejected.Has(c.row.Key) && !errors.Is(err, state.ErrRestart):
			t.Rejected.SetOutcome(c.row.Key, &outcome)
			rejected = t.Rejected.Err(r.o.Mapping)
			return nil
		case err == nil && t.Affected == before:
			return r.owners.whyLost(t, c)
		default:
			return err
		}
	})
	r.report(ctx, c, outcome, errors.Join(err, rejected))
	switch {
	case err == nil && rejected != nil:
		r.isolation.none.Store(false)
		err = rejected
	case errors.Is(err, storekit.ErrAmbiguous):
		c.ambiguous = true
	case errors.Is(err, store.ErrFenced) && c.ambiguous:
		return nil // the ambiguous commit has ended the claim
	}
	if err != nil {
		return fmt.Errorf("rowstore: record the outcome of task %s: %w", task.Row, err)
	}
	return nil
}

// write writes an outcome, if the worker still owns the task.
func (r *recorder) write(t *state.Tx, c *claim, outcome store.Outcome) error {
	o, change := r.o, r.o.Rows.Change()
	switch outcome.State {
	case store.Published:
		return r.writeSuccess(t, c, outcome.Message)
	case store.Pending:
		change.Release()
	case store.Waiting:
		r.addFailure(change.Status(store.Pending), &outcome)
	case store.Failed:
		r.addFailure(change.Status(store.Failed), &outcome)
	default:
		return fmt.Errorf("%v is not a valid task outcome", outcome.State)
	}
	if o.CountsClaims() {
		change.Attempts(outcome.Attempts)
	}
	if outcome.State != store.Pending {
		var extra time.Duration // without next_attempt, claimed_at carries the delay beyond retryDelay
		if o.DelaysInClaimedAt() && outcome.State == store.Waiting {
			extra = max(0, outcome.Due-r.retryDelay)
		}
		change.After(o.ClaimedAt, extra)
	}
	return o.Rows.Update(t, c.keys(), change, r.owners.owned(), c.fence)
}

// addFailure adds the error and the next attempt of an outcome. It raises the delay of a real
// failure to retryDelay.
func (r *recorder) addFailure(change *state.Change, outcome *store.Outcome) {
	switch outcome.Class {
	case "": // the handler has only postponed the task
		change.After(r.o.NextAttempt, outcome.Due)
	case state.ClassDeferred:
		change.Failure(outcome)
	default:
		outcome.Due = max(outcome.Due, r.retryDelay)
		change.Failure(outcome)
	}
}

// writeSuccess finishes a task whose row still holds what the handler received. A changed task
// becomes pending or FAILED instead, and c.changed is set.
func (r *recorder) writeSuccess(t *state.Tx, c *claim, result string) (err error) {
	o, owned, sent := r.o, r.owners.owned(), c.row
	if expected := c.content.Load(); expected != nil {
		sent.Fingerprint = expected.fingerprint
	}
	c.changed, err = o.Revisions.CompleteUnchanged(t, []*state.Row{&sent}, owned, []any{c.fence}, func(rows []*state.Row, where string, args []any) error {
		return r.finish(t, o.Rows, state.KeysOf(rows), result, where, args)
	})
	if err != nil || len(c.changed) == 0 {
		return err
	}
	change := o.Rows.Change()
	if c.row.LastRevision() {
		change.Status(store.Failed).Failure(&store.Outcome{State: store.Failed, Attempts: c.row.Record.Attempts, Class: state.ClassRowChanged,
			Message: fmt.Sprintf("the row changed during %d runs; a handler must not update the mapped columns of its task", state.MaxRevisions)})
	} else {
		change.Reset()
	}
	if err := o.Rows.Update(t, c.keys(), change, owned, c.fence); err != nil {
		return err
	}
	return o.Revisions.Count(t, c.changed)
}

// finish marks or deletes those of some successful tasks that satisfy a condition.
func (r *recorder) finish(t *state.Tx, rows *state.EventRows, keys []mapping.SortKey, result, where string, args []any) error {
	o := r.o
	if o.Delivered != mapping.ByMark {
		return rows.Delete(t, keys, where, args...)
	}
	change := rows.Change().Finish(store.Published)
	if o.Result != "" && result != "" {
		change.Set(o.Result, `?`, state.FitText(o.Columns[o.Result], result))
	}
	return rows.Update(t, keys, change, where, args...)
}

// report logs a changed task, or remembers a finished one. err is the result of writing the outcome.
func (r *recorder) report(ctx context.Context, c *claim, outcome store.Outcome, err error) {
	switch {
	case err == nil && len(c.changed) > 0 && c.row.LastRevision():
		r.o.Log.Error("task marked FAILED because its row changes during every run; retry or skip it", "table", r.o.Name, "row", c.row.Record.Row)
	case err == nil && len(c.changed) > 0:
		r.o.Revisions.Report(c.changed)
	case err == nil && outcome.State == store.Published, errors.Is(err, store.ErrCompleted):
		r.reuse.Remember(ctx, []*state.Row{&c.row})
	}
}
