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
	limits     *sharedLimits
	isolation  *isolation
	owners     ownership
	contents   contentGuard
	reuse      *history.Reuse
	watcher    *watch.Watcher
	readsHolds bool
	contention contention
	keySweep   keySweep
}

// Take implements store.Tasks.
func (c *claimer) Take(ctx context.Context, p store.TakeParams) (*store.Task, time.Duration, error) {
	if p.Batch == nil {
		p.Batch = &store.TaskBatch{}
	}
	batch := p.Batch
	if len(batch.Claimed) == 0 {
		n := min(max(batch.Size, 1), maxBatch)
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

// claim claims up to n tasks in one transaction, or returns how long the limits forbid that.
func (c *claimer) claim(ctx context.Context, p store.TakeParams, n int) ([]*store.Task, time.Duration, error) {
	if err := c.o.FindSilentFailures(ctx, recheckInterval, c.o.Type); err != nil {
		return nil, 0, fmt.Errorf("rowstore: evaluate the SQL that selects tasks: %w", err)
	}
	if (p.GroupLimit > 0 || p.GroupEvery > 0) && !c.o.Steering.Detected() { // the limit must apply to the first task after the migration
		c.o.Steering.Forget()
	}
	if _, err := c.o.Steering.Present(ctx); err != nil {
		return nil, 0, fmt.Errorf("rowstore: claim a task: %w", err)
	}
	if err := c.limits.maintain(ctx, p); err != nil {
		return nil, 0, fmt.Errorf("rowstore: claim a task: %w", err)
	}
	c.isolation.recheck(ctx, c.recorder.writeSaved)
	c.keySweep.runIfDue(ctx, c.o)
	needed := c.needsClaim(ctx, p)
	if wait, err := c.groupsWait(ctx, p, p.Batch.Forecast); wait > 0 || err != nil {
		p.Batch.Reached = store.ReachedLimit{Limit: store.LimitGroupEvery}
		return nil, wait, err
	}
	if !needed {
		return nil, 0, nil
	}
	for {
		var tasks []*store.Task
		var wait time.Duration
		var isolated, contended bool
		var t *claimTx
		var limits *claimLimits
		var failed []extraRun
		successes := exchange{recorder: c.recorder, successes: p.Batch.Successes}
		err := c.isolation.write(ctx, func(tx *state.Tx) (err error) {
			tasks, wait, contended = nil, 0, false
			var rejected []extraRun
			if t != nil {
				rejected = t.extraRuns
			}
			t = &claimTx{Tx: tx, unrecorded: p.Batch.Unrecorded, prefetched: map[string]any{}, rooms: map[string]*groupRooms{}}
			if err := successes.lock(tx); err != nil {
				return err
			}
			if limits, err = c.limits.lock(t, p); err != nil {
				return err
			}
			if err := c.prefetch(t, p, limits, n); err != nil {
				return err
			}
			left, err := successes.write(t)
			if err == nil {
				failed, err = failRejected(c.o, tx, rejected)
			}
			free := min(n, max(p.Batch.Size, 1)-left)
			if isolated = c.isolation.classifyRejected(tx) || len(failed) > 0; isolated || err != nil || free <= 0 {
				return err
			}
			tasks, wait, err = c.claimNext(t, p, limits, free)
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
		for _, apply := range t.committed {
			apply()
		}
		for _, run := range failed {
			c.o.Log.Error("task marked FAILED; it has no attempts left, and the table rejects its extra run", "table", c.o.Name, "row", run.row.Record.Row)
		}
		if contended {
			return nil, 0, errContended
		}
		if len(tasks) == 0 {
			p.Batch.Reached = limits.reached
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

// claimNext claims up to n tasks: as many as the limits allow, the search finds, and the worker admits.
func (c *claimer) claimNext(t *claimTx, p store.TakeParams, limits *claimLimits, n int) (tasks []*store.Task, wait time.Duration, err error) {
	began := time.Now()
	allowed, ok := c.allowedTypes(t, p)
	if !ok {
		return nil, 0, nil
	}
	starts, wait, err := limits.plan(t, n)
	if err != nil || len(starts) == 0 {
		return nil, wait, err
	}
	found, err := c.findSelected(t, limits.restrict(allowed), len(starts))
	if len(found.keys) == 0 {
		wait = limits.foundNothing(t)
	}
	if found.again {
		wait = time.Millisecond
	}
	if err != nil || len(found.keys) == 0 {
		return nil, wait, err
	}
	if !found.expired || len(p.Concurrency) == 0 { // otherwise the task has a slot, which only its end can free for a higher type
		if starts, err = c.yield(t, p, starts[:len(found.keys)]); err != nil {
			return nil, 0, err
		}
	}
	claims, err := c.read(t, found)
	if err == nil {
		claims, err = c.stillAllowed(t.Tx, claims, allowed)
	}
	claims = admitted(claims[:min(len(claims), len(starts))], found, p.Admit)
	if err == nil && len(claims) > 0 {
		err = limits.reserve(t, claims, starts)
	}
	if err == nil && found.expired && len(claims) > 0 {
		err = c.recovery.resume(t.Tx, claims[0], found.stored)
	}
	if err == nil && len(claims) > 0 {
		err = c.mark(t.Tx, claims, found, p.MaxAttempts)
		t.extraRuns = extraRuns(claims, found.expired, p.MaxAttempts)
		c.fair.claimed(claims)
	}
	if len(t.Rejected.Rows) > 0 {
		return nil, 0, state.ErrRestart
	}
	if err == nil {
		err = c.contents.afterClaim(t.Tx, claims)
	}
	for i, claimed := range claims {
		task := claimed.task(found)
		task.Start, task.Until = limits.local(starts[i]), began.Add(c.o.StuckAfter)
		tasks = append(tasks, task)
	}
	return tasks, wait, err
}

func (c *claim) task(found selection) *store.Task {
	return &store.Task{Record: &c.row.Record, Group: c.group, Again: found.expired, Canceled: found.stored.canceled, Deferred: c.deferred,
		LostConnection: c.lostConnection, MaxAttempts: c.row.MaxAttempts, Driver: c}
}

// admitted returns the tasks before the first that the worker refuses; see store.TakeParams.Admit.
func admitted(claims []*claim, found selection, admit func(int, *store.Task) bool) []*claim {
	for i := 0; admit != nil && i < len(claims); i++ {
		candidate := claims[i].task(found)
		candidate.Record = new(*candidate.Record)
		candidate.Attempts++
		if !admit(i, candidate) {
			return claims[:i]
		}
	}
	return claims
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
