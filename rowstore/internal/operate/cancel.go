package operate

import (
	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

const cancelRequestedAt = "cancel_requested_at"

// requestCancel marks running tasks for their workers. It keeps the time of an earlier request.
func (op *operation) requestCancel(t *state.Tx) ([]mapping.SortKey, error) {
	o := op.o
	keys, err := o.Keys.Filter(t, op.keys, o.Where.Claimed, t.ForUpdate())
	if err != nil {
		return nil, err
	}
	now := t.Now()
	if o.Kind() == outrider.Postgres {
		now = `clock_timestamp()`
	}
	err = o.Rows.Update(t, keys, o.Rows.Change().Set(cancelRequestedAt, now), cancelRequestedAt+` is null`)
	return t.Rejected.Others(keys), err
}

// clearsCancelRequests reports whether the operation reopens tasks that can have a request.
func (op *operation) clearsCancelRequests() bool {
	return op.o.NativeTasks && op.Action != store.Discard && op.Action != store.RequestCancel
}

func clearCancelRequests(t *state.Tx, o *state.Outbox, keys []mapping.SortKey) error {
	return o.Rows.Update(t, keys, o.Rows.Change().Set(cancelRequestedAt, `null`), cancelRequestedAt+` is not null`)
}
