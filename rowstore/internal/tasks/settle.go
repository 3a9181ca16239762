package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// settlement is one attempt to record an outcome, with its results.
type settlement struct {
	*claim
	outcome store.Outcome

	// These are set by lock.
	stored   *storedClaim  // nil unless the transaction has locked the row under this claim
	attempt  storedAttempt // unless the outcome is a success
	outdated bool          // the outcome is a success, but the content has changed

	refused bool               // the server has refused its batch, possibly because of another row
	changed []state.ChangedRow // set if the outcome was a success for outdated content
	err     error
}

// outcomeOfRow returns the outcome to store. A success does not apply to content that has changed.
func (s *settlement) outcomeOfRow() *store.Outcome {
	switch {
	case len(s.changed) == 0:
		return &s.outcome
	case s.row.LastRevision():
		return changedTooOften(&s.row)
	}
	return &store.Outcome{State: store.Pending}
}

// End implements store.Tasks. Concurrent calls share a transaction, which skips locked rows. The
// calls for such rows take turns waiting for their locks, and otherwise hold no connection.
func (r *recorder) End(ctx context.Context, task *store.Task, outcome store.Outcome) error {
	c, err := claimOf(task)
	if err != nil {
		return err
	}
	if !slices.Contains([]store.State{store.Published, store.Pending, store.Waiting, store.Failed, store.Discarded}, outcome.State) {
		return fmt.Errorf("rowstore: record the outcome of task %s: %v is not a valid task outcome", task.Row, outcome.State)
	}
	if outcome.Deferred {
		outcome = r.deferral(outcome)
	}
	err = c.retryLocked(ctx, &r.o.LockWaiters, func(wait time.Duration) error {
		if wait > 0 && task.Blocked != nil { // its turn for the lock can last a second
			defer time.AfterFunc(maxLockedDelay, task.Blocked).Stop()
		}
		err := r.tryToEnd(ctx, c, outcome, wait)
		if errors.Is(err, errLocked) && task.Blocked != nil {
			task.Blocked()
		}
		return err
	})
	if err == nil && outcome.Unstarted {
		c.reserved.release(ctx)
	}
	endedBefore := c.ambiguous.Load() || c.abandoned.Load() && c.settled.Load()
	if err == nil || errors.Is(err, store.ErrFenced) && endedBefore {
		return nil
	}
	return fmt.Errorf("rowstore: record the outcome of task %s: %w", task.Row, err)
}

func (r *recorder) tryToEnd(ctx context.Context, c *claim, outcome store.Outcome, wait time.Duration) error {
	s := &settlement{claim: c, outcome: outcome}
	if wait > 0 {
		alone := []*settlement{s}
		err := r.o.Isolation.Write(ctx, r.o.DB, r.owners.afterLock(c, wait, r.transaction(alone)))
		r.setResults(ctx, alone, err)
		return s.err
	}
	err := r.batches.do(ctx, s)
	if err == nil && s.refused {
		err = r.singles.do(ctx, s)
	}
	if err != nil {
		c.abandoned.Store(true)
		return err
	}
	return s.err
}

// settle records outcomes in one transaction.
func (r *recorder) settle(ctx context.Context, all []*settlement) {
	err := r.isolation.write(ctx, r.transaction(all))
	r.setResults(ctx, all, err)
}

// transaction returns the transaction that records outcomes.
func (r *recorder) transaction(all []*settlement) func(*state.Tx) error {
	return func(t *state.Tx) error {
		if err := cmp.Or(r.lock(t, all), t.Flush()); err != nil {
			return err
		}
		reasons, err := r.owners.whySkipped(t, claimsOf(all, func(s *settlement) bool { return s.stored == nil }))
		if err != nil {
			return err
		}
		for _, s := range all {
			if s.stored == nil {
				s.err = reasons[s.claim]
			}
		}
		return r.writeLocked(t, all)
	}
}

// setResults passes the result of a transaction to its settlements.
func (r *recorder) setResults(ctx context.Context, all []*settlement, err error) {
	for _, s := range all {
		if err != nil {
			s.refused, s.err = len(all) > 1 && r.o.DB.IsServerError(err), err
		}
		if errors.Is(err, storekit.ErrAmbiguous) && s.stored != nil {
			s.ambiguous.Store(true)
		} else if s.err == nil {
			s.settled.Store(true)
		}
	}
	if err == nil {
		r.report(ctx, all)
	}
}

// lock queues the queries that lock the tasks which the worker still owns, and that read what their outcomes depend on.
func (r *recorder) lock(t *state.Tx, all []*settlement) error {
	of := make(map[*claim]*settlement, len(all))
	for _, s := range all {
		*s = settlement{claim: s.claim, outcome: s.outcome} // the transaction can be repeated
		of[s.claim] = s
	}
	err := r.owners.queueCurrent(t, claimsOf(all, nil), r.owners.skipLocked, func(c *claim, stored storedClaim) { of[c].stored = &stored })
	if err != nil {
		return err
	}
	successes := claimsOf(all, func(s *settlement) bool { return s.outcome.State == store.Published })
	if err := r.contents.queueChanged(t, successes, func(c *claim) { of[c].outdated = true }); err != nil {
		return err
	}
	others := claimsOf(all, func(s *settlement) bool { return s.outcome.State != store.Published })
	err = queueInCanceledBatch(t, r.o, others, func(c *claim) {
		if stored := of[c].stored; stored != nil {
			stored.canceled = true
		}
	})
	if err != nil {
		return err
	}
	return r.attempts.queue(t, others, func(c *claim, attempt storedAttempt) { of[c].attempt = attempt })
}

// writeLocked writes the outcomes whose rows lock has locked. By the end of the transaction, it sets the
// errors of the tasks whose rows were rejected, or which a trigger has left unchanged.
func (r *recorder) writeLocked(t *state.Tx, all []*settlement) error {
	owned, before := slices.DeleteFunc(slices.Clone(all), func(s *settlement) bool { return s.stored == nil }), t.Affected
	if err := r.write(t, owned); err != nil {
		return err
	}
	for _, s := range owned {
		if t.Rejected.Has(s.row.Key) {
			t.Rejected.SetTaskOutcome(s.row.Key, s.outcomeOfRow())
			s.err = t.Rejected.ErrOf(r.o.Mapping, s.row.Key)
		}
	}
	if t.Affected-before >= int64(len(owned)) { // a pipeline does not count rows
		return nil
	}
	claims := claimsOf(owned, nil)
	return r.owners.queueCurrent(t, claims, ``, func(c *claim, _ storedClaim) {
		s := owned[slices.Index(claims, c)]
		s.err = cmp.Or(s.err, store.ErrFenced)
	})
}

// writeSaved is the state.OutcomeWriter of a worker.
func (r *recorder) writeSaved(t *state.Tx, saved []state.SavedOutcome) error {
	all, of := make([]*settlement, len(saved)), make(map[*claim]*settlement, len(saved))
	for i, one := range saved {
		c := &claim{}
		c.row.Key = one.State.Key
		all[i] = &settlement{claim: c, outcome: one.Outcome, stored: &storedClaim{}}
		of[c] = all[i]
	}
	claims := claimsOf(all, nil)
	if err := r.owners.queueStored(t, claims, ``, func(c *claim, stored storedClaim) { *of[c].stored = stored }); err != nil {
		return err
	}
	err := r.attempts.queue(t, claims, func(c *claim, attempt storedAttempt) {
		of[c].attempt = attempt
		c.row.Record.Attempts = attempt.number
	})
	if err = cmp.Or(err, t.Flush()); err != nil {
		return err
	}
	if err := r.write(t, all); err != nil {
		return err
	}
	return r.o.States.Delete(t, t.Rejected.Others(keysOf(claims)))
}

// claimsOf returns the claims of the settlements that match. If match is nil, all do.
func claimsOf(all []*settlement, match func(*settlement) bool) (claims []*claim) {
	for _, s := range all {
		if match == nil || match(s) {
			claims = append(claims, s.claim)
		}
	}
	return claims
}

// report logs the changed tasks and remembers the finished ones, after their transaction has committed.
func (r *recorder) report(ctx context.Context, all []*settlement) {
	var finished []*state.Row
	var changed []state.ChangedRow
	for _, s := range all {
		switch {
		case errors.Is(s.err, store.ErrRowRejected):
			r.isolation.none.Store(false)
		case s.err == nil && len(s.changed) > 0 && s.row.LastRevision():
			r.o.Log.Error("task marked FAILED because its row changes during every run; retry or skip it", "table", r.o.Name, "row", s.row.Record.Row)
		case s.err == nil && len(s.changed) > 0:
			changed = append(changed, s.changed...)
		case s.err == nil && s.outcome.State == store.Published, errors.Is(s.err, store.ErrCompleted):
			finished = append(finished, &s.row)
		}
	}
	r.o.Revisions.Report(changed)
	r.reuse.Remember(ctx, finished)
}
