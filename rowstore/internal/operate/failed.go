package operate

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// lockFailed locks the rows that Redrive and Discard accept. Isolated and orphaned rows are
// returned separately, as stranded, because they can have the claimed status.
func (op *operation) lockFailed(t *state.Tx) (keys, stranded []mapping.SortKey, err error) {
	args := append([]any{op.o.Source}, op.args...)
	keys, err = state.ReadKeys(t, `select row_id from {exceptions} where source = ? and `+op.where+` order by row_id`+t.ForUpdate(), args...)
	if err == nil {
		keys, err = op.appendByStatus(t, keys)
	}
	if err == nil {
		stranded, err = state.ReadKeys(t, state.StrandedRows+` and `+op.where, args...)
	}
	if err == nil && op.Named {
		var orphans []mapping.SortKey
		orphans, err = op.o.Claims.Orphans(t, op.keys, t.ForUpdate())
		stranded = append(stranded, orphans...)
	}
	if err == nil && (op.Named || op.Action == store.Discard) {
		keys, err = op.appendUnselected(t, keys)
	}
	return mapping.Without(keys, slices.Concat(stranded, op.unselected)), mapping.Without(stranded, op.unselected), err
}

// appendByStatus locks and adds the rows whose failure only the status column records, such as
// those of another publisher. A task that was named individually is also added if it is pending.
func (op *operation) appendByStatus(t *state.Tx, keys []mapping.SortKey) ([]mapping.SortKey, error) {
	o := op.o
	if !o.HasFailedStatus() {
		return keys, nil
	}
	where := o.Where.StatusIs(o.Status.Failed)
	if op.Named && o.HasWorkers() {
		where = `(` + where + ` or ` + o.Where.Pending + `)`
	}
	found, err := o.Keys.Filter(t, op.keys, where, t.ForUpdate())
	return append(keys, mapping.Without(found, keys)...), err
}

// appendUnselected locks and adds open rows that are not sent. An expired row can be discarded. A
// row that does not match can be retried, which succeeds if it only had too many attempts.
func (op *operation) appendUnselected(t *state.Tx, keys []mapping.SortKey) ([]mapping.SortKey, error) {
	w := op.o.Where
	where := w.Expired
	if op.Action == store.Redrive && w.Selected() != `` {
		where = w.Open + ` and ` + mapping.Unless(w.Selected())
	}
	if where == `` {
		return keys, nil
	}
	found, err := op.o.Keys.Filter(t, op.keys, where, t.ForUpdate())
	return append(keys, mapping.Without(found, keys)...), err
}

func (op *operation) redrive(t *state.Tx) ([]mapping.SortKey, error) {
	keys, stranded, err := op.lockFailed(t)
	if err != nil {
		return nil, err
	}
	if !op.Superseded {
		superseded, err := op.o.FailedKeys.Superseded(t, keys)
		if err != nil {
			return nil, err
		}
		keys = mapping.Without(keys, superseded)
	}
	keys, obsolete, err := op.lockFailureTasks(t, keys)
	if err != nil {
		return nil, err
	}
	if err := op.o.FailedKeys.TakeBack(t, keys); err != nil {
		return nil, err
	}
	if err := resetStranded(t, op.o, stranded); err != nil {
		return nil, err
	}
	if err := resetFailed(t, op.o, keys, op.keepAttempts); err != nil {
		return nil, err
	}
	if err := op.discardFailureTasks(t, obsolete); err != nil {
		return nil, err
	}
	// A FAILED row gets a new attempt budget. A waiting row only becomes due.
	err = op.o.States.Update(t, t.Rejected.Others(keys), `
		attempts = case when state = 'FAILED' then 0 else attempts end, waited = case when state = 'FAILED' then 0 else waited end,
		starts = 0, together = 0, live = 1, holds = case when octet_length(event_key) > 0 then 1 else 0 end, due_at = `+t.Now()+`, state = 'WAITING'`)
	if err != nil {
		return nil, err
	}
	op.rejectedInPlace.Searching = true
	inPlace, err := retryInPlace(&state.Tx{Tx: t.Tx, Rejected: &op.rejectedInPlace}, op.o, mapping.Without(t.Rejected.Keys(), op.unselected))
	return append(t.Rejected.Others(slices.Concat(keys, stranded)), inPlace...), err
}

// resetFailed makes failed rows pending, with no attempts. A task that waits for a retry becomes due.
func resetFailed(t *state.Tx, o *state.Outbox, keys []mapping.SortKey, keepAttempts bool) error {
	if reset := o.Rows.Change().ResetAttempts(); o.Where.Matching != `` && !reset.Empty() { // the condition can limit the attempts
		if err := o.Rows.Update(t, keys, reset, o.Where.Open+` and `+mapping.Unless(o.Where.Matching)); err != nil {
			return err
		}
	}
	if o.NativeTasks {
		if err := o.Rows.Update(t, keys, o.Rows.Change().Set(o.NextAttempt, `null`), o.Where.Pending); err != nil {
			return err
		}
	}
	if o.HasWorkers() && o.AvailableAt != "" {
		due := o.Rows.Change().After(o.AvailableAt, -time.Second) // the column may round to seconds
		if err := o.Rows.Update(t, keys, due, o.Where.Pending+` and `+o.Times.Compare(o.AvailableAt, `>`, 0)); err != nil {
			return err
		}
	}
	if o.Workers {
		due := o.Rows.Change().Reset()
		if keepAttempts {
			due = o.Rows.Change().Release().Due()
		}
		if o.DelaysInClaimedAt() && o.ClaimedAt != "" && !o.Columns[o.ClaimedAt].Nullable { // Reset cannot clear it
			due.After(o.ClaimedAt, -o.MaxRetryDelay()-time.Second) // the column may round to seconds
		}
		if err := o.Rows.Update(t, keys, due, o.Where.Pending); err != nil {
			return err
		}
	}
	if !o.HasFailedStatus() {
		return nil
	}
	revived := o.Rows.Change().Reset()
	if _, written := o.Spec.OnFailure[o.PublishedAt]; written {
		revived.Clear(o.PublishedAt)
	}
	return o.Rows.Update(t, keys, revived, o.Where.StatusIs(o.Status.Failed))
}

// resetStranded makes isolated or orphaned rows pending, with no attempts. A row that was already
// delivered is marked as delivered instead.
func resetStranded(t *state.Tx, o *state.Outbox, keys []mapping.SortKey) error {
	if len(keys) == 0 {
		return nil
	}
	in, args := o.States.In(keys)
	delivered, err := state.ReadKeys(t, state.IsolatedRows+` and class = ? and `+in, append([]any{o.Source, state.ClassCompletionRejected}, args...)...)
	if err != nil {
		return err
	}
	if err := o.Finisher.Finish(t, delivered, store.Published, o.Where.Unfinished); err != nil {
		return err
	}
	c := o.Rows.Change().Reset()
	if o.ClaimedAt != "" && !o.Columns[o.ClaimedAt].Nullable { // a future time would postpone a task
		c.Now(o.ClaimedAt)
	}
	if !c.Empty() {
		if err := o.Rows.Update(t, mapping.Without(keys, delivered), c, o.Where.Unfinished); err != nil {
			return err
		}
	}
	return o.States.Delete(t, t.Rejected.Others(keys))
}

func (op *operation) discard(t *state.Tx) ([]mapping.SortKey, error) {
	o := op.o
	keys, stranded, err := op.lockFailed(t)
	if err != nil {
		return nil, err
	}
	if op.Scheduled {
		scheduled, err := op.lockScheduled(t, mapping.Without(op.keys, slices.Concat(keys, stranded)))
		if err != nil {
			return nil, err
		}
		keys = append(keys, scheduled...)
	}
	if err := o.Finisher.Finish(t, stranded, store.Discarded, o.Where.Unfinished); err != nil {
		return nil, err
	}
	unclaimed := o.Where.Open // leaves a row unchanged that has since been claimed or delivered
	if o.HasFailedStatus() {
		unclaimed = `(` + unclaimed + ` or ` + o.Where.StatusIs(o.Status.Failed) + `)`
	}
	if err := o.Finisher.Finish(t, keys, store.Discarded, unclaimed); err != nil {
		return nil, err
	}
	keys = t.Rejected.Others(slices.Concat(keys, stranded))
	if err := addMissingStates(t, o, keys); err != nil {
		return nil, err
	}
	return keys, o.States.Update(t, keys, `state = 'DISCARDED', live = 0, holds = 0, due_at = `+t.Now())
}

// addMissingStates ensures that discarded rows have a delivery state row, unless the table records
// both the discard and its time. Tasks have none yet, nor do scheduled rows and those that another
// publisher failed.
func addMissingStates(t *state.Tx, o *state.Outbox, keys []mapping.SortKey) error {
	if o.Delivered == mapping.ByDelete || o.HasDiscardedStatus() && o.PublishedAt != "" {
		return nil
	}
	rows, err := o.States.Lock(t, keys)
	if err != nil {
		return err
	}
	var missing []*state.DeliveryState
	for _, r := range rows {
		if r.State == nil {
			missing = append(missing, state.NewState(&r.Row.Row))
		}
	}
	return o.States.Put(t, missing)
}
