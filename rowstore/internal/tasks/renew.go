package tasks

import (
	"context"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// renewer extends the claims of running tasks.
type renewer struct {
	o        *state.Outbox
	owners   ownership
	contents contentGuard
	batches  combiner[*renewal]
}

// renewal is one call of Renew, with its results.
type renewal struct {
	*claim
	extended bool
	err      error
}

func newRenewer(o *state.Outbox) *renewer {
	r := &renewer{o: o, owners: ownership{o.Mapping, o.Steering}, contents: contentGuard{o.Mapping}}
	r.batches.run = r.renewAll
	return r
}

// Renew implements store.Tasks. Without claimed_by, a claim cannot be extended.
func (r *renewer) Renew(ctx context.Context, task *store.Task) (time.Time, error) {
	c, err := claimOf(task)
	if err != nil || r.o.ClaimedBy == "" {
		return task.Until, err
	}
	call, until := &renewal{claim: c}, time.Now().Add(r.o.StuckAfter)
	if err = r.batches.do(ctx, call); err == nil {
		err = call.err
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("rowstore: renew task %s: %w", task.Row, err)
	}
	if !call.extended {
		return time.Time{}, nil
	}
	return until, nil
}

// renewAll renews claims in one transaction. It waits for no row lock.
func (r *renewer) renewAll(ctx context.Context, calls []*renewal) {
	o, claims := r.o, make([]*claim, len(calls))
	for i, call := range calls {
		claims[i] = call.claim
	}
	rejected, err := o.Background.WriteRows(connpool.As(ctx, connpool.Renewal), func(t *state.Tx) error {
		locked, err := r.owners.current(t, claims, o.SkipLocked())
		if err != nil {
			return err
		}
		var owned []*claim
		for _, call := range calls {
			if call.extended, call.err = locked[call.claim] != nil, nil; call.extended {
				call.completing.Store(false) // the handler's transaction was rolled back
				owned = append(owned, call.claim)
			} else if err := r.checkSkipped(t, call); err != nil {
				return err
			}
		}
		return r.contents.ignoringUpdate(t, owned, func() error {
			return o.Rows.Update(t, keysOf(owned), o.Rows.Change().Now(o.ClaimedAt), o.Where.Claimed)
		})
	})
	for _, call := range calls {
		if err != nil {
			call.err = err
		} else if rejected.Has(call.row.Key) {
			call.err = rejected.ErrOf(o.Mapping, call.row.Key)
		}
	}
}

// checkSkipped sets the results for a task that is locked by another transaction, or no longer owned.
func (r *renewer) checkSkipped(t *state.Tx, call *renewal) error {
	current, err := r.owners.current(t, []*claim{call.claim}, ``)
	if err != nil {
		return err
	}
	if current[call.claim] == nil {
		call.err, err = r.owners.whyLost(t, call.claim)
		return err
	}
	call.extended = call.completing.Load() // no worker can claim the row while the handler's transaction locks it
	return nil
}
