package operate

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// discardMargin is how long before its time an event can still be discarded in a table that does not
// mark claims. A relay does not wait for the row's lock there, so the discard must commit first.
const discardMargin = 5 * time.Second

// lockScheduled locks those of some events whose available_at is in the future. lockFailed finds scheduled tasks.
func (op *operation) lockScheduled(t *state.Tx, keys []mapping.SortKey) ([]mapping.SortKey, error) {
	o := op.o
	if len(keys) == 0 || o.HasWorkers() || o.AvailableAt == "" {
		return nil, nil
	}
	var margin time.Duration
	if op.Action == store.Discard && !o.MarksClaims() {
		margin = discardMargin
	}
	lock := t.ForUpdate()
	if o.Delivered == mapping.ByNote { // the role need not be able to lock the table
		lock = ``
	}
	where := o.Where.Pending + ` and ` + o.Times.Compare(o.AvailableAt, `>`, margin)
	return o.Keys.Filter(t, keys, where, lock)
}

// makeDue moves a future available_at into the past, and returns retried with the other rows that it
// has changed. A retried event has such a time if it was discarded while scheduled, and then restored.
func (op *operation) makeDue(t *state.Tx, retried []mapping.SortKey) ([]mapping.SortKey, error) {
	o, candidates := op.o, retried
	if op.Scheduled {
		candidates = op.keys
	}
	keys, err := op.lockScheduled(t, candidates)
	if err != nil || len(keys) == 0 {
		return retried, err
	}
	others := mapping.Without(keys, retried)
	if err := op.checkTimeIsWritable(); err != nil && len(others) > 0 {
		return nil, err
	} else if err != nil {
		return retried, nil //nolint:nilerr // the retried rows keep their time
	}
	err = o.Rows.Update(t, keys, o.Rows.Change().After(o.AvailableAt, -time.Second), o.Where.Pending) // the column may round to seconds
	return append(retried, t.Rejected.Others(others)...), err
}

func (op *operation) checkTimeIsWritable() error {
	if obstacle := whyTimeIsFixed(op.o.Table); obstacle != "" {
		return op.o.Unsupported("a scheduled event cannot be made due, because "+obstacle, "wait until it is due, or discard it and enqueue it again")
	}
	return nil
}

// whyTimeIsFixed returns why available_at must not be written, or "".
func whyTimeIsFixed(t *mapping.Table) string {
	switch column := t.AvailableAt; {
	case t.Delivered == mapping.ByNote:
		return "the mapping leaves the rows unchanged (delivered: note)"
	case t.Columns[column].Generated, column == t.CreatedAt, slices.Contains(t.Order, column):
		return "column " + column + " is generated or also orders the events"
	}
	return ""
}
