package operate

import (
	"context"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

const cancelRequestedAt = "cancel_requested_at"

// checkCancelRequests returns errors.ErrUnsupported unless the table can store a request.
func (op *operation) checkCancelRequests(ctx context.Context) error {
	if _, err := op.o.Steering.Present(ctx); err != nil { // a failure of the check is not a refusal
		return err
	}
	if err := op.o.Steering.Require(ctx, "the cancellation of a running task"); err != nil {
		return state.Unsupported(err)
	}
	return nil
}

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
func (op *operation) clearsCancelRequests(ctx context.Context) (bool, error) {
	if op.Action == store.Discard || op.Action == store.RequestCancel {
		return false, nil
	}
	return op.o.Steering.Present(ctx)
}

func clearCancelRequests(t *state.Tx, o *state.Outbox, keys []mapping.SortKey) error {
	return o.Rows.Update(t, keys, o.Rows.Change().Set(cancelRequestedAt, `null`), cancelRequestedAt+` is not null`)
}
