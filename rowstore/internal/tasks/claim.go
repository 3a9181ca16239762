package tasks

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/history"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/watch"
	"github.com/outrider-dev/outrider/store"
)

// claimer claims tasks.
type claimer struct {
	o          *state.Outbox
	finder     *finder
	fair       *fairFinder
	types      *typeTurns
	recovery   recovery
	recorder   *recorder
	attempts   attemptLog
	rate       sharedRate
	isolation  *isolation
	owners     ownership
	contents   contentGuard
	reuse      *history.Reuse
	watcher    *watch.Watcher
	readsHolds bool
	contention contention
}

// Take implements store.Tasks. Under a rate, tasks start at different times, so it claims one.
func (c *claimer) Take(ctx context.Context, p store.TakeParams) (*store.Task, time.Duration, error) {
	if p.Batch == nil {
		p.Batch = &store.TaskBatch{}
	}
	batch := p.Batch
	if len(batch.Claimed) == 0 {
		n := min(max(batch.Size, 1), maxBatch)
		if len(p.Rates) > 0 {
			n = 1
		}
		claimed, wait, err := c.claim(ctx, p, n)
		if errors.Is(err, errContended) {
			wait, err = c.contention.delay(p.Type), nil
		} else {
			c.contention.end(p.Type)
		}
		if c.watcher.Claimed(0, len(claimed) == n); len(claimed) == 0 {
			return nil, wait, err
		}
		batch.Claimed = claimed
	}
	next := batch.Claimed[0]
	batch.Claimed[0], batch.Claimed = nil, batch.Claimed[1:]
	return next, 0, nil
}

// claim claims up to n tasks in one transaction, or returns how long the rates forbid that.
func (c *claimer) claim(ctx context.Context, p store.TakeParams, n int) ([]*store.Task, time.Duration, error) {
	if err := c.o.FindSilentFailures(ctx, recheckInterval, c.o.Type); err != nil {
		return nil, 0, fmt.Errorf("rowstore: evaluate the SQL that selects tasks: %w", err)
	}
	if p.GroupLimit > 0 && !c.o.Steering.Detected() { // the limit must apply to the first task after the migration
		c.o.Steering.Forget()
	}
	if _, err := c.o.Steering.Present(ctx); err != nil {
		return nil, 0, fmt.Errorf("rowstore: claim a task: %w", err)
	}
	c.isolation.recheck(ctx, c.recorder.writeSaved)
	if !c.needsClaim(ctx, p) {
		return nil, 0, nil
	}
	for {
		var tasks []*store.Task
		var wait time.Duration
		var isolated, contended bool
		successes := exchange{recorder: c.recorder, successes: p.Batch.Successes}
		err := c.isolation.write(ctx, func(tx *state.Tx) error {
			tasks, wait, contended = nil, 0, false
			t := &claimTx{Tx: tx, unrecorded: p.Batch.Unrecorded, prefetched: map[string]any{}}
			if err := successes.lock(tx); err != nil {
				return err
			}
			if err := c.prefetch(t, p, n); err != nil {
				return err
			}
			left, err := successes.write(t)
			free := min(n, max(p.Batch.Size, 1)-left)
			if isolated = c.isolation.classifyRejected(tx); isolated || err != nil || free <= 0 {
				return err
			}
			tasks, wait, err = c.claimNext(t, p, free)
			if contended = errors.Is(err, errContended); contended {
				return nil // the search may have promoted tasks of other types
			}
			return err
		})
		successes.ended(ctx, err)
		if missing, ok := errors.AsType[missingRateError](err); ok {
			if err = c.o.DB.Read(ctx, missing.create); err == nil {
				continue
			}
		}
		if err != nil {
			c.o.Steering.Forget()
			return nil, 0, fmt.Errorf("rowstore: claim a task: %w", mapping.ExplainLargeObject(err))
		}
		if contended {
			return nil, 0, errContended
		}
		if wait == 0 && len(p.Batch.Successes) > 0 && c.o.Where.Selected() != `` {
			wait = time.Millisecond // the search has not seen the successes, on which the mapping's condition can depend
		}
		if !isolated {
			return c.dropSkipped(ctx, tasks, wait)
		}
	}
}

// dropSkipped removes and isolates the tasks whose claims a trigger has skipped. Each claim would otherwise return them.
func (c *claimer) dropSkipped(ctx context.Context, tasks []*store.Task, wait time.Duration) ([]*store.Task, time.Duration, error) {
	var skipped []mapping.SortKey
	kept := tasks[:0]
	for _, task := range tasks {
		if claimed, ok := task.Driver.(*claim); ok && c.contents.claimSkipped(claimed) {
			skipped = append(skipped, claimed.row.Key)
		} else {
			kept = append(kept, task)
		}
	}
	if len(skipped) == 0 {
		return kept, wait, nil
	}
	return kept, time.Millisecond, c.isolation.isolateSkipped(ctx, skipped)
}

func (c *claimer) claimNext(t *claimTx, p store.TakeParams, n int) (tasks []*store.Task, wait time.Duration, err error) {
	began := time.Now()
	allowed, ok := c.allowedTypes(t, p)
	if !ok {
		return nil, 0, nil
	}
	start, err := c.rate.next(t.Tx, p.Rates)
	if err != nil || start.wait() > 0 {
		return nil, start.wait(), err
	}
	found, err := c.findSelected(t, allowed, n)
	if found.again {
		wait = time.Millisecond
	}
	if err != nil || len(found.keys) == 0 {
		return nil, wait, err
	}
	if err := c.yield(t, p.YieldTo); err != nil {
		return nil, 0, err
	}
	if start, err = c.rate.reserve(t.Tx, p.Rates); err != nil || start.wait() > 0 { // other workers can have reserved the slot
		return nil, start.wait(), err
	}
	claims, err := c.read(t, found)
	if err == nil {
		claims, err = c.stillAllowed(t.Tx, claims, allowed)
	}
	if err == nil && found.expired && len(claims) > 0 {
		err = c.recovery.resume(t.Tx, claims[0], found.stored)
	}
	if err == nil && len(claims) > 0 {
		err = c.mark(t.Tx, claims, found, p.MaxAttempts)
	}
	if len(t.Rejected.Rows) > 0 {
		return nil, 0, state.ErrRestart // also undoes the reservation
	}
	if err == nil {
		err = c.contents.afterClaim(t.Tx, claims)
	}
	for _, claimed := range claims {
		claimed.slot.limited = p.GroupLimit > 0 && state.GroupOf(claimed.group) != ""
		claimed.reserved = reservation{p.Rates, start.micros}
		tasks = append(tasks, &store.Task{Record: &claimed.row.Record, Group: claimed.group, Again: found.expired, Canceled: found.stored.canceled, Deferred: claimed.deferred,
			LostConnection: claimed.lostConnection, MaxAttempts: claimed.row.MaxAttempts, Start: start.at, Until: began.Add(c.o.StuckAfter), Driver: claimed})
	}
	return tasks, wait, err
}

// mark writes claims to their rows. If the attempts column counts failures, an expired claim is one.
func (c *claimer) mark(t *state.Tx, claims []*claim, found selection, maxAttempts int) error {
	o, byAttempts := c.o, map[int][]mapping.SortKey{}
	var owner any = state.Owner(rand.Int64N(1e10)) // at most 20 characters
	for _, claimed := range claims {
		rec := &claimed.row.Record
		if found.expired && !o.CountsClaims() {
			rec.Attempts++
		}
		stored := rec.Attempts
		if rec.Attempts++; o.CountsClaims() {
			stored = rec.Attempts
		}
		claimed.fence, byAttempts[stored] = owner, append(byAttempts[stored], claimed.row.Key)
	}
	for attempts, keys := range byAttempts {
		change := o.Rows.Change().Status(store.InHand).Now(o.ClaimedAt).Attempts(attempts).Set(o.ClaimedBy, `?`, owner)
		if !found.stored.canceled {
			c.attempts.addStart(change, maxAttempts)
		}
		if err := o.Rows.Update(t, keys, change, `1 = 1`); err != nil {
			return err
		}
	}
	if o.ClaimedBy != "" {
		return nil
	}
	return c.owners.queueFences(t, claims)
}
