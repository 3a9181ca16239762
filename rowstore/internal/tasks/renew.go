package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// renewalPatience is how long Renew keeps trying to lock a row, which is longer than the turn
// of another row. The worker calls it again later.
const renewalPatience = 2 * state.LockTurn

// renewer extends the claims of running tasks.
type renewer struct {
	o        *state.Outbox
	owners   ownership
	contents contentGuard
	batches  combiner[*renewal]
}

// renewal is one call of Renew, with its result.
type renewal struct {
	*claim
	counts bool // it also stores the attempt
	err    error
}

func newRenewer(o *state.Outbox, owners ownership) *renewer {
	r := &renewer{o: o, owners: owners, contents: contentGuard{o.Mapping}}
	r.batches.run = r.renewAll
	return r
}

// Renew implements store.Tasks. Without claimed_by, a claim cannot be extended.
func (r *renewer) Renew(ctx context.Context, task *store.Task) (time.Time, error) {
	c, err := claimOf(task)
	if err != nil || r.o.ClaimedBy == "" {
		return task.Until, err
	}
	until := time.Now().Add(r.o.StuckAfter)
	if err = r.renew(ctx, renewal{claim: c}); errors.Is(err, errLocked) {
		return time.Time{}, nil
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("rowstore: renew task %s: %w", task.Row, err)
	}
	return until, nil
}

// CountAttempt implements store.Tasks. No handler uses the fence yet, so it can change.
func (r *renewer) CountAttempt(ctx context.Context, task *store.Task) error {
	c, err := claimOf(task)
	if err == nil {
		err = r.renew(ctx, renewal{claim: c, counts: true})
	}
	if err != nil {
		return fmt.Errorf("rowstore: count an attempt of task %s: %w", task.Row, err)
	}
	return nil
}

func (r *renewer) renew(ctx context.Context, call renewal) error {
	retrying, cancel := context.WithTimeout(ctx, renewalPatience)
	defer cancel()
	return call.retryLocked(retrying, &r.o.LockWaiters, func(wait time.Duration) error { return r.tryToRenew(ctx, new(call), wait) })
}

func (r *renewer) tryToRenew(ctx context.Context, call *renewal, wait time.Duration) (err error) {
	if wait > 0 { // not on the connection that the other renewals need
		err = r.o.DB.Write(ctx, r.owners.afterLock(call.claim, wait, func(t *state.Tx) error { return r.lockAndExtend(t, []*renewal{call}) }))
	} else {
		err = r.batches.do(ctx, call)
	}
	if err != nil {
		return err
	}
	return call.err
}

// renewAll renews claims in one transaction. It waits for no row lock.
func (r *renewer) renewAll(ctx context.Context, calls []*renewal) {
	ctx, o := connpool.As(ctx, connpool.Renewal), r.o
	renew := func(t *state.Tx) error { return r.lockAndExtend(t, calls) }
	var rejected *state.Rejections
	err := o.Background.WritePipelined(ctx, renew)
	if errors.Is(err, sqldb.ErrNotPipelined) {
		rejected, err = o.Background.WriteRows(ctx, renew)
	}
	for _, call := range calls {
		if err != nil {
			call.err = err
		} else if rejected.Has(call.row.Key) {
			call.err = rejected.ErrOf(o.Mapping, call.row.Key)
		}
	}
}

func (r *renewer) lockAndExtend(t *state.Tx, calls []*renewal) error {
	o, skipped := r.o, make(map[*claim]bool, len(calls))
	for _, call := range calls {
		skipped[call.claim] = true
	}
	var owned []*claim
	err := r.owners.queueCurrent(t, slices.Collect(maps.Keys(skipped)), r.owners.skipLocked, func(c *claim, _ storedClaim) {
		c.completing.Store(false) // the handler's transaction was rolled back
		owned = append(owned, c)
		delete(skipped, c)
	})
	if err = cmp.Or(err, t.Flush()); err != nil {
		return err
	}
	reasons, err := r.owners.whySkipped(t, slices.Collect(maps.Keys(skipped)))
	if err != nil {
		return err
	}
	var changes []state.RowChange
	for _, call := range calls {
		if call.err = reasons[call.claim]; call.counts && call.err == nil {
			changes = append(changes, state.RowChange{Key: call.row.Key, Change: o.Rows.Change().Attempts(call.attemptsAtStart)})
		}
		if errors.Is(call.err, errLocked) && call.completing.Load() { // no worker can claim the row while the handler's transaction locks it
			call.err = nil
		}
	}
	return r.contents.ignoringUpdate(t, owned, func() error {
		if err := o.Rows.UpdateEach(t, changes, o.Where.Claimed); err != nil {
			return err
		}
		if err := o.Rows.Update(t, keysOf(owned), o.Rows.Change().Now(o.ClaimedAt), o.Where.Claimed); err != nil || o.ClaimedBy != "" || len(owned) == 0 {
			return err
		}
		return r.owners.queueFences(t, owned)
	})
}
