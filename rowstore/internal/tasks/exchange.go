package tasks

import (
	"context"
	"errors"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// exchange records outcomes in the transaction that claims their successors, which saves a commit.
// It handles only the ordinary case, and leaves locked, lost and rejected rows to End.
type exchange struct {
	recorder *recorder
	outcomes []*store.TaskOutcome
	written  []*settlement // by the last run of the transaction
}

// lock queues the queries that write needs.
func (x *exchange) lock(t *state.Tx) (err error) {
	x.written = nil
	if len(x.outcomes) == 0 || t.Rejected.Searching || len(t.Rejected.Rows) > 0 {
		return nil
	}
	all := make([]*settlement, min(len(x.outcomes), maxBatch))
	for i, s := range x.outcomes[:len(all)] {
		all[i] = &settlement{outcome: s.Outcome}
		if all[i].claim, err = claimOf(s.Task); err != nil {
			return err
		}
	}
	x.written = all
	return x.recorder.lock(t, all)
}

// write returns the number of outcomes that it has not written.
func (x *exchange) write(t *claimTx) (left int, err error) {
	err = x.recorder.writeLocked(t.Tx, x.written)
	left = len(x.outcomes)
	for _, s := range x.written {
		if s.stored == nil || s.err != nil {
			continue
		}
		left--
		t.recorded = append(t.recorded, s.claim)
		if s.stored.replaced || s.outdated { // its row is pending again
			t.forget()
		}
	}
	return left, err
}

// ended receives the result of the transaction.
func (x *exchange) ended(ctx context.Context, err error) {
	var recorded []*settlement
	for i, s := range x.written {
		if s.stored == nil || s.err != nil {
			continue
		}
		if x.outcomes[i].Recorded = err == nil; err == nil {
			recorded = append(recorded, s)
		} else if errors.Is(err, storekit.ErrAmbiguous) {
			s.ambiguous.Store(true)
		}
	}
	if len(recorded) > 0 {
		x.recorder.report(ctx, recorded)
	}
}
