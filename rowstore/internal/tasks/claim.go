package tasks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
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

// selection is the tasks that a search has locked.
type selection struct {
	keys    []mapping.SortKey
	claims  []*claim    // their content, or nil unless the search has read it
	expired bool        // keys is one task whose claim has expired
	stored  storedClaim // that claim, once findSelected has read it
	again   bool        // another search can find more at once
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

// prefetch reads the holds, together with what the search will probably need.
func (c *claimer) prefetch(t *claimTx, p store.TakeParams, n int) error {
	if c.readsHolds {
		if err := c.o.Holds.Queue(t.Tx, &t.held); err != nil {
			return err
		}
	}
	switch allowed, ok := c.allowedTypes(t, p); {
	case !ok, !t.Pipelined(), len(p.Rates) > 0, !c.isolation.none.Load():
	case c.o.Steering.Detected():
		c.fair.index.due(nil).prefetch(t, maxBatch)
		c.fair.prefetch(t, allowed, n)
	case c.takesTurns(allowed):
		c.finder.expired(allowed).prefetch(t, 1)
		c.types.prefetch(t, c.pending(), allowed, n, func(allowed filter, n int) { c.finder.prefetch(t, allowed, n) })
	default:
		c.finder.prefetch(t, allowed, n)
	}
	return t.receive()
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

// allowedTypes is typeFilter without the types that are held.
func (c *claimer) allowedTypes(t *claimTx, p store.TakeParams) (allowed filter, ok bool) {
	p.Except = slices.AppendSeq(slices.Clip(p.Except), maps.Keys(t.held))
	allowed, ok = typeFilter(c.o.Spec, p)
	if allowed.recoversCanceled = p.RecoversCanceled; p.Batch != nil {
		allowed.singly = p.Batch.Singly
		allowed.noRecovery = p.Batch.NoRecovery
	}
	return allowed, ok && (p.Type == "" || t.held[p.Type] == 0)
}

// findSelected is find, except that it ends an expired claim instead of returning it if the attempt
// must not be repeated. The row can then match as a pending one.
func (c *claimer) findSelected(t *claimTx, allowed filter, n int) (found selection, err error) {
	for {
		if found, err = c.find(t, allowed, n); err != nil || !found.expired {
			return found, err
		}
		unchanged, err := t.Expect(0, func() (err error) {
			found.stored, err = c.recovery.endObsolete(t.Tx, found.keys[0], !allowed.recoversCanceled)
			return err
		})
		switch {
		case len(t.Rejected.Rows) > 0:
			return selection{}, state.ErrRestart
		case err != nil, unchanged:
			return found, err
		}
		t.forget()
	}
}

// find is search without the isolated tasks, and without those whose outcome the worker has yet to record.
func (c *claimer) find(t *claimTx, allowed filter, n int) (found selection, err error) {
	if c.isolation.none.Load() && !t.Rejected.Searching {
		if found, err = c.search(t, allowed, n); err != nil || !found.expired {
			return found, err
		}
	}
	if allowed.isolated, err = c.isolation.list(t.Tx); err != nil {
		return selection{}, err
	}
	allowed.unrecorded = t.unrecordedKeys()
	t.forget() // a prefetched claim can be that of a success
	return c.search(t, allowed, n)
}

func (c *claimer) search(t *claimTx, allowed filter, n int) (selection, error) {
	ordered := func(allowed filter, n int) (found selection, err error) {
		found.keys, found.expired, err = c.finder.next(t, allowed, n)
		return found, err
	}
	if !c.takesTurns(allowed) {
		n = allowed.limit(allowed.onlyType, n)
	}
	switch {
	case c.o.Steering.Detected():
		return c.fair.next(t, allowed, n)
	case !c.takesTurns(allowed):
		return ordered(allowed, n)
	}
	if expired, err := c.finder.expired(allowed).first(t, 1); err != nil || len(expired) > 0 {
		return selection{keys: keysOfRows(expired), expired: true}, err
	}
	return c.types.lock(t, c.pending(), allowed, n, ordered)
}

func (c *claimer) takesTurns(allowed filter) bool { return c.o.NativeTasks && allowed.onlyType == "" }

// pending is the argument of typeTurns for a table without the index of ready tasks.
func (c *claimer) pending() string { return c.o.ByStatus + ` where ` + c.o.Where.Pending }

// stillAllowed returns those of some tasks that can be claimed. One may have been selected only
// because SQL failed on it before the application corrected it.
func (c *claimer) stillAllowed(t *state.Tx, claims []*claim, allowed filter) ([]*claim, error) {
	m := c.o.Mapping
	where, args := allowed.where(m)
	if len(claims) == 0 || !mapping.IsExpression(m.Type) || where == `` {
		return claims, nil
	}
	in, ids := m.Keys.In(keysOf(claims))
	keys, err := m.Keys.Select(t, m.ByID+` where `+in+where, append(ids, args...)...)
	return slices.DeleteFunc(claims, func(c *claim) bool { return !slices.Contains(keys, c.row.Key) }), err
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
