package tasks

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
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
	attempts   attemptLog
	reuse      *history.Reuse
	// qualified is for a handler's transaction, which has the application's search path or default database.
	qualified   *state.EventRows
	writesHolds bool
	batches     combiner[*settlement]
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
	if err == nil && t.Affected == 0 && r.o.NativeTasks {
		err = r.qualified.Update(t, c.keys(), releaseReplacement(r.o), r.owners.owned(), fmt.Sprint(c.fence, replacedMark))
		c.replaced.Store(t.Affected > 0)
	}
	if err == nil && t.Affected == 0 {
		err = store.ErrFenced
	}
	if err != nil {
		return fmt.Errorf("rowstore: complete task %s: %w", task.Row, err)
	}
	c.completing.Store(true)
	return nil
}

// write writes the outcomes of locked tasks. Successes with the same result share a statement.
func (r *recorder) write(t *state.Tx, all []*settlement) error {
	successes := map[string][]*settlement{}
	for _, s := range all {
		if s.outcome.State != store.Published || s.stored.replaced {
			if err := r.writeOther(t, s); err != nil {
				return err
			}
			continue
		}
		result := s.outcome.Message
		if r.o.Result == "" {
			result = ""
		}
		successes[result] = append(successes[result], s)
	}
	for result, group := range successes {
		if err := r.writeSuccesses(t, group, result); err != nil {
			return err
		}
	}
	return nil
}

// writeOther writes an outcome that does not complete the row.
func (r *recorder) writeOther(t *state.Tx, s *settlement) error {
	if err := r.writeHolds(t, s); err != nil {
		return err
	}
	o, outcome := r.o, s.outcome
	if s.stored.replaced {
		return o.Rows.Update(t, s.keys(), releaseReplacement(o), o.Where.Claimed)
	}
	change, err := s.slot.keep(t, o, outcome)
	switch {
	case err != nil:
		return err
	case change != nil: // a request to cancel waits for the handler
	case s.stored.canceled || outcome.State == store.Discarded:
		outcome.State = store.Discarded
		if change = o.Rows.Change().Finish(store.Discarded).Attempts(outcome.Attempts); outcome.Class != "" {
			change.Failure(&outcome)
		}
	default:
		change = r.unfinished(outcome)
	}
	if outcome.Interrupted {
		err = r.attempts.addInterruption(t, s.claim, change)
	} else if outcome.Attempts == s.row.Record.Attempts && outcome.Class != "" { // a deferral is not an attempt
		err = r.attempts.addFailure(t, s.claim, change, outcome.Class, outcome.Message)
	}
	if err != nil {
		return err
	}
	return o.Rows.Update(t, s.keys(), change, o.Where.Claimed)
}

func (r *recorder) writeHolds(t *state.Tx, s *settlement) (err error) {
	o, taskType := r.o, s.row.Record.Type
	if s.outcome.Hold > 0 && r.writesHolds {
		err = o.Holds.Extend(t, taskType, s.outcome.Hold)
	}
	if err != nil || s.outcome.GroupHold <= 0 || s.group == "" || !r.writesHolds {
		return err
	}
	if err := o.GroupHolds.Extend(t, state.GroupName(taskType, s.group), s.outcome.GroupHold); err != nil {
		return err
	}
	return o.GroupHolds.DeleteEnded(t)
}

// releaseReplacement ends the claim of a row that already holds the next run, whatever the outcome of this one.
func releaseReplacement(o *state.Outbox) *state.Change {
	if !o.Steering.Detected() {
		return o.Rows.Change().Release()
	}
	return o.Rows.Change().Clear(o.ClaimedBy, o.ClaimedAt).
		Set(o.Status.Column, `case when cancel_requested_at is null then 'PENDING' else 'DISCARDED' end`).
		Set(o.PublishedAt, `case when cancel_requested_at is not null then `+o.Times.NowPlus(o.PublishedAt, `0`)+` end`)
}

// unfinished returns the change for a task that is released, waits or has failed.
func (r *recorder) unfinished(outcome store.Outcome) *state.Change {
	o, change := r.o, r.o.Rows.Change()
	switch outcome.State {
	case store.Pending:
		change.Release()
	case store.Waiting:
		r.addFailure(change.Status(store.Pending), &outcome)
	default:
		r.addFailure(change.Status(store.Failed), &outcome)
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
	return change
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

// writeSuccesses finishes the tasks whose rows still hold what their handlers received.
func (r *recorder) writeSuccesses(t *state.Tx, all []*settlement, result string) error {
	o, sent := r.o, make([]*state.Row, len(all))
	for i, s := range all {
		if expected := s.content.Load(); expected != nil {
			s.row.Fingerprint = expected.fingerprint
		}
		sent[i] = &s.row
	}
	changed, err := o.Revisions.CompleteUnchanged(t, sent, o.Where.Claimed, nil, func(rows []*state.Row, where string, args []any) error {
		return r.finish(t, o.Rows, state.KeysOf(rows), result, where, args)
	})
	for i := 0; err == nil && i < len(changed); i++ {
		s := all[slices.Index(sent, changed[i].Sent)]
		s.changed = changed[i : i+1]
		err = r.writeChanged(t, s)
	}
	return err
}

// writeChanged makes a task pending again because its content has changed, or FAILED if it always does.
func (r *recorder) writeChanged(t *state.Tx, c *settlement) error {
	o, change := r.o, r.o.Rows.Change()
	if c.row.LastRevision() {
		change.Status(store.Failed).Failure(&store.Outcome{State: store.Failed, Attempts: c.row.Record.Attempts, Class: state.ClassRowChanged,
			Message: fmt.Sprintf("the row changed during %d runs; a handler must not update the mapped columns of its task", state.MaxRevisions)})
	} else {
		change.Reset()
	}
	if err := o.Rows.Update(t, c.keys(), change, o.Where.Claimed); err != nil {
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
