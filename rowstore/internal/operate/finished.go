package operate

import (
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// lockFinished locks the named rows that are in one of some states and still have their payload.
func (op *operation) lockFinished(t *state.Tx, states ...string) (rows []*state.Row, err error) {
	o := op.o
	if o.Delivered == mapping.ByNote { // States.Lock does not lock the rows of such a table
		where, args := o.Done.Where(op.keys)
		if err := t.Rows(nil, `select 1 from {done} where `+where+` order by row_id`+t.ForUpdate(), args...); err != nil {
			return nil, err
		}
	}
	locked, err := o.States.Lock(t, op.keys)
	if err != nil {
		return nil, err
	}
	erased, err := o.Keys.Filter(t, op.keys, op.erased, ``)
	for _, r := range locked {
		if slices.Contains(states, r.Shown) && !slices.Contains(erased, r.Key) && !slices.Contains(op.unselected, r.Key) {
			rows = append(rows, &r.Row)
		}
	}
	return rows, err
}

// reopen applies a change to the named rows that are in one of some states. It returns the rows
// that the database accepted.
func (op *operation) reopen(t *state.Tx, c *state.Change, states ...string) ([]*state.Row, error) {
	rows, err := op.lockFinished(t, states...)
	if err != nil {
		return nil, err
	}
	_, err = op.o.Finisher.Reopen(t, state.KeysOf(rows), c)
	return slices.DeleteFunc(rows, func(r *state.Row) bool { return t.Rejected.Has(r.Key) }), err
}

// replay makes delivered and excluded rows pending.
func (op *operation) replay(t *state.Tx) ([]mapping.SortKey, error) {
	rows, err := op.reopen(t, op.o.Rows.Change().Reset(), mapping.Published, mapping.Excluded)
	if err != nil {
		return nil, err
	}
	return state.KeysOf(rows), op.o.Flags.PutReplays(t, rows)
}

// restore makes discarded rows FAILED. Without a status value for that, a row becomes pending in
// its table, and its delivery state row and flag keep it from being sent.
func (op *operation) restore(t *state.Tx) ([]mapping.SortKey, error) {
	o, status := op.o, store.Pending
	if o.HasFailedStatus() {
		status = store.Failed
	}
	rows, err := op.reopen(t, o.Rows.Change().Status(status), mapping.Discarded)
	if err != nil {
		return nil, err
	}
	if err := o.FailedKeys.Free(t, state.KeysOf(rows)); err != nil {
		return nil, err
	}
	if err = o.States.Put(t, restoredStates(o.Spec, rows)); err == nil && status == store.Pending {
		err = o.Flags.Put(t, state.FlagRestored, rows)
	}
	return state.KeysOf(rows), err
}

// restoredStates returns the FAILED delivery state rows that restored rows need. A task gets none,
// because workers would not remove it.
func restoredStates(spec *mapping.Spec, rows []*state.Row) (states []*state.DeliveryState) {
	for _, r := range rows {
		x := r.State
		if x == nil {
			x = state.NewState(&r.Row)
		}
		x.State, x.Due = state.Failed, 0
		x.SetBlocking(spec, true)
		if x.Isolated() { // maintenance would send it
			x.Class, x.LastFailure = "", 0
		}
		if x.Live || x.LastFailure != 0 {
			states = append(states, x)
		}
	}
	return states
}
