package tasks

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"maps"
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
	singles     combiner[*settlement] // those of a batch that the server has refused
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
	err = r.finish(t, r.qualified, c.keys(), map[mapping.SortKey]string{c.row.Key: result}, r.owners.owned()+unchanged, append([]any{c.fence}, args...))
	if err == nil && t.Affected == 0 && r.o.NativeTasks {
		err = r.qualified.Update(t, c.keys(), releaseReplacement(r.o), r.o.Where.Claimed+` and claimed_by in (?, ?)`,
			fmt.Sprint(c.fence, replacedMark), fmt.Sprint(c.fence, stoppedMark))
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

// deferral returns the stored form of an outcome with Deferred, which is the same for all kinds of handlers.
func (r *recorder) deferral(outcome store.Outcome) store.Outcome {
	outcome.Due = cmp.Or(outcome.Due, r.retryDelay)
	if outcome.Class != "" {
		outcome.Class = state.ClassDeferred
	}
	return outcome
}

// write writes the outcomes of locked tasks.
func (r *recorder) write(t *state.Tx, all []*settlement) error {
	var successes []*settlement
	var others []state.RowChange
	for _, s := range all {
		if s.outcome.State == store.Published && !s.stored.replaced {
			successes = append(successes, s)
			continue
		}
		change, err := r.changeOf(s)
		if err != nil {
			return err
		}
		others = append(others, state.RowChange{Key: s.row.Key, Change: change})
	}
	if err := r.writeHolds(t, all); err != nil {
		return err
	}
	if err := r.o.Rows.UpdateEach(t, others, r.o.Where.Claimed); err != nil {
		return err
	}
	if err := r.writeSuccesses(t, successes); err != nil {
		return err
	}
	if err := r.enqueueFailures(t, all); err != nil {
		return err
	}
	failed := claimsOf(all, func(s *settlement) bool { return s.outcomeOfRow().State == store.Failed })
	return r.o.FailedKeys.Free(t, keysOf(failed))
}

// changeOf returns the change for an outcome that does not complete the row.
func (r *recorder) changeOf(s *settlement) (change *state.Change, err error) {
	o, outcome := r.o, s.outcome
	if s.stored.replaced {
		return releaseReplacement(o), nil
	}
	switch change = s.slot.keep(o, outcome, s.attempt.now.Int64); {
	case change != nil: // a request to cancel waits for the handler
	case s.stored.canceled || outcome.State == store.Discarded:
		outcome.State = store.Discarded
		if change = o.Rows.Change().Finish(store.Discarded).Attempts(outcome.Attempts); outcome.Class != "" {
			change.Failure(&outcome)
		}
	case s.deferred && outcome.Deferred && outcome.Class == "": // a snooze shows that the reason for the deferral has ended
		change = r.unfinished(outcome).Clear(o.Error).Text(o.Error, "")
	case s.enqueuesFailure():
		change = r.unfinished(outcome).Set("failure_enqueued", `true`)
	default:
		change = r.unfinished(outcome)
	}
	switch {
	case outcome.Interrupted:
		err = s.attempt.addInterruption(change, outcome)
	case outcome.Snoozed:
		err = s.attempt.addSnooze(change, outcome.Message, s.row.Record.WaitingSince())
	case outcome.Attempts == s.row.Record.Attempts && outcome.Class != "": // a deferral is not an attempt
		err = s.attempt.addFailure(change, outcome)
	}
	return change, err
}

// writeHolds extends each hold once, by the longest time that an outcome asks for.
func (r *recorder) writeHolds(t *state.Tx, all []*settlement) error {
	if !r.writesHolds {
		return nil
	}
	types, groups := map[string]time.Duration{}, map[string]time.Duration{}
	for _, s := range all {
		if name := s.row.Record.Type; s.outcome.Hold > 0 {
			types[name] = max(types[name], s.outcome.Hold)
		}
		if s.outcome.GroupHold > 0 && s.group != "" {
			name := state.GroupName(s.row.Record.Type, s.group)
			groups[name] = max(groups[name], s.outcome.GroupHold)
		}
	}
	if err := r.o.Holds.Extend(t, types); err != nil || len(groups) == 0 {
		return err
	}
	if err := r.o.GroupHolds.Extend(t, groups); err != nil {
		return err
	}
	_, err := r.o.GroupHolds.DeleteEnded(t)
	return err
}

// releaseReplacement ends the claim of a row that already holds the next run, whatever the outcome of this one.
func releaseReplacement(o *state.Outbox) *state.Change {
	// Without a time, a task that is replaced during each attempt would stay ahead of all younger rows.
	change := o.Rows.Change().Set(o.NextAttempt, `coalesce(available_at, `+o.Times.NowPlus(o.NextAttempt, `0`)+`)`)
	return change.Clear(o.ClaimedBy, o.ClaimedAt).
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
		r.addFailure(change.Fail(), &outcome)
	}
	if o.CountsClaims() {
		change.Attempts(outcome.Attempts)
	}
	if outcome.State != store.Pending {
		change.After(o.ClaimedAt, r.extraDelay(outcome))
	}
	return change
}

// extraDelay returns the difference between an outcome's delay and retryDelay. Without next_attempt, claimed_at carries it.
func (r *recorder) extraDelay(outcome store.Outcome) time.Duration {
	switch extra := outcome.Due - r.retryDelay; {
	case r.o.NextAttempt != "" || outcome.State != store.Waiting:
		return 0
	case outcome.Interrupted, outcome.KeepSlot > 0, outcome.Unstarted: // it has not failed
		return min(0, extra)
	case r.o.DelaysInClaimedAt():
		return max(0, extra)
	}
	return 0
}

// addFailure adds the error and the next attempt of an outcome. It raises the delay of a real
// failure to retryDelay.
func (r *recorder) addFailure(change *state.Change, outcome *store.Outcome) {
	switch {
	case outcome.Class == "": // the handler has only postponed the task
		change.After(r.o.NextAttempt, outcome.Due)
	case outcome.Interrupted && outcome.Due == 0: // it is still due, and keeps its place in the queue
		change.Failure(&store.Outcome{State: store.Pending, Attempts: outcome.Attempts, Class: outcome.Class, Message: outcome.Message})
	case outcome.Class == state.ClassDeferred, outcome.Interrupted:
		change.Failure(outcome)
	default:
		outcome.Due = max(outcome.Due, r.retryDelay)
		change.Failure(outcome)
	}
}

// writeSuccesses finishes the tasks whose rows still hold what their handlers received.
func (r *recorder) writeSuccesses(t *state.Tx, all []*settlement) error {
	o, results, outdated := r.o, map[mapping.SortKey]string{}, map[*state.Row]*settlement{}
	var current []mapping.SortKey
	for _, s := range all {
		if expected := s.content.Load(); expected != nil {
			s.row.Fingerprint = expected.fingerprint
		}
		if s.outcome.Message != "" {
			results[s.row.Key] = s.outcome.Message
		}
		if s.outdated {
			outdated[&s.row] = s
		} else {
			current = append(current, s.row.Key)
		}
	}
	if err := r.finish(t, o.Rows, current, results, o.Where.Claimed, nil); err != nil || len(outdated) == 0 {
		return err
	}
	changed, err := o.Revisions.CompleteUnchanged(t, slices.Collect(maps.Keys(outdated)), o.Where.Claimed, nil, func(rows []*state.Row, where string, args []any) error {
		return r.finish(t, o.Rows, state.KeysOf(rows), results, where, args)
	})
	if err != nil {
		return err
	}
	changes := make([]state.RowChange, len(changed))
	for i, c := range changed {
		outdated[c.Sent].changed = changed[i : i+1]
		changes[i] = state.RowChange{Key: c.Sent.Key, Change: r.repetition(c.Sent)}
	}
	if err := o.Rows.UpdateEach(t, changes, o.Where.Claimed); err != nil {
		return err
	}
	return o.Revisions.Count(t, changed)
}

// repetition makes a task pending again because its content has changed, or FAILED if it always does.
func (r *recorder) repetition(row *state.Row) *state.Change {
	change := r.o.Rows.Change()
	if !row.LastRevision() {
		return change.Reset()
	}
	return change.Fail().Failure(changedTooOften(row))
}

func changedTooOften(row *state.Row) *store.Outcome {
	return &store.Outcome{State: store.Failed, Attempts: row.Record.Attempts, Class: state.ClassRowChanged,
		Message: fmt.Sprintf("the row changed during %d runs; a handler must not update the mapped columns of its task", state.MaxRevisions)}
}

// finish marks or deletes those of some successful tasks that satisfy a condition.
func (r *recorder) finish(t *state.Tx, rows *state.EventRows, keys []mapping.SortKey, results map[mapping.SortKey]string, where string, args []any) error {
	o := r.o
	if o.Delivered != mapping.ByMark {
		return rows.Delete(t, keys, where, args...)
	}
	var plain []mapping.SortKey
	var withResult []state.RowChange
	for _, key := range keys {
		if result := results[key]; o.Result == "" || result == "" {
			plain = append(plain, key)
		} else {
			withResult = append(withResult, state.RowChange{Key: key, Change: rows.Success(result)})
		}
	}
	if err := rows.Update(t, plain, rows.Change().Finish(store.Published), where, args...); err != nil {
		return err
	}
	return rows.UpdateEach(t, withResult, where, args...)
}
