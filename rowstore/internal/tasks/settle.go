package tasks

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// settlement is one call of End, with its results.
type settlement struct {
	*claim
	outcome store.Outcome

	stored  *storedClaim       // of the locked row
	skipped bool               // the batch did not settle it, so it needs a transaction of its own
	changed []state.ChangedRow // set if the outcome was a success for outdated content
	err     error
}

// End implements store.Tasks. Concurrent calls share a transaction, which skips locked rows. Only
// the call for such a row waits for it.
func (r *recorder) End(ctx context.Context, task *store.Task, outcome store.Outcome) error {
	c, err := claimOf(task)
	if err != nil {
		return err
	}
	if !slices.Contains([]store.State{store.Published, store.Pending, store.Waiting, store.Failed, store.Discarded}, outcome.State) {
		return fmt.Errorf("rowstore: record the outcome of task %s: %v is not a valid task outcome", task.Row, outcome.State)
	}
	s := &settlement{claim: c, outcome: outcome}
	if err = r.batches.do(ctx, s); err != nil {
		c.abandoned.Store(true)
	} else {
		if s.skipped {
			r.settle(ctx, []*settlement{s}, true)
		}
		err = s.err
	}
	endedBefore := c.ambiguous.Load() || c.abandoned.Load() && c.settled.Load()
	if err == nil || errors.Is(err, store.ErrFenced) && endedBefore {
		return nil
	}
	return fmt.Errorf("rowstore: record the outcome of task %s: %w", task.Row, err)
}

// settle records outcomes in one transaction. Unless wait is set, it skips the tasks that it cannot lock.
func (r *recorder) settle(ctx context.Context, all []*settlement, wait bool) {
	err := r.o.Isolation.Write(ctx, r.o.DB, func(t *state.Tx) error { return r.lockAndWrite(t, all, wait) })
	if err != nil { // the migration may have been reverted, and no claim may follow to notice it
		r.o.Steering.Forget()
		_, _ = r.o.Steering.Present(ctx) // the next claim reports an error
	}
	for _, s := range all {
		if err != nil {
			s.skipped, s.err = len(all) > 1, err // one row may be the cause
		}
		if errors.Is(err, storekit.ErrAmbiguous) {
			s.ambiguous.Store(true)
		} else if s.err == nil {
			s.settled.Store(true)
		}
	}
	if err == nil {
		r.report(ctx, all)
	}
}

// lockAndWrite sets the error of each settlement that it does not write.
func (r *recorder) lockAndWrite(t *state.Tx, all []*settlement, wait bool) error {
	for _, s := range all {
		s.skipped, s.changed, s.err = false, nil, nil
	}
	owned, err := r.lock(t, all, wait)
	if err != nil || len(owned) == 0 {
		return err
	}
	before := t.Affected
	if err := r.write(t, owned); err != nil {
		return err
	}
	return r.checkWritten(t, owned, t.Affected-before >= int64(len(owned)))
}

// lock locks the tasks that the worker still owns, and returns them.
func (r *recorder) lock(t *state.Tx, all []*settlement, wait bool) (owned []*settlement, _ error) {
	clause := r.o.SkipLocked()
	if wait {
		clause = r.o.ForUpdate()
	}
	current, err := r.owners.current(t, claimsOf(all), clause)
	for _, s := range all {
		switch s.stored = current[s.claim]; {
		case err != nil:
		case s.stored != nil:
			owned = append(owned, s)
		default: // only a completion is certain without the lock
			s.err, err = r.owners.whyLost(t, s.claim)
			s.skipped = !wait && !errors.Is(s.err, store.ErrCompleted)
		}
	}
	return owned, err
}

// checkWritten sets the errors of the tasks whose rows were rejected, or which a trigger has left unchanged.
func (r *recorder) checkWritten(t *state.Tx, written []*settlement, complete bool) (err error) {
	var unchanged map[*claim]*storedClaim
	if !complete {
		unchanged, err = r.owners.current(t, claimsOf(written), ``)
	}
	for _, s := range written {
		if t.Rejected.Has(s.row.Key) {
			t.Rejected.SetOutcome(s.row.Key, &s.outcome)
			s.err = t.Rejected.ErrOf(r.o.Mapping, s.row.Key)
		} else if unchanged[s.claim] != nil {
			s.err = store.ErrFenced
		}
	}
	return err
}

func claimsOf(all []*settlement) []*claim {
	claims := make([]*claim, len(all))
	for i, s := range all {
		claims[i] = s.claim
	}
	return claims
}

// report logs the changed tasks and remembers the finished ones, after their transaction has committed.
func (r *recorder) report(ctx context.Context, all []*settlement) {
	var finished []*state.Row
	for _, s := range all {
		switch {
		case errors.Is(s.err, store.ErrRowRejected):
			r.isolation.none.Store(false)
		case s.err == nil && len(s.changed) > 0 && s.row.LastRevision():
			r.o.Log.Error("task marked FAILED because its row changes during every run; retry or skip it", "table", r.o.Name, "row", s.row.Record.Row)
		case s.err == nil && len(s.changed) > 0:
			r.o.Revisions.Report(s.changed)
		case s.err == nil && s.outcome.State == store.Published, errors.Is(s.err, store.ErrCompleted):
			finished = append(finished, &s.row)
		}
	}
	r.reuse.Remember(ctx, finished)
}
