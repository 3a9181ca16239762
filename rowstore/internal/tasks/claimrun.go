package tasks

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// claimRun is one call of Take. Its transaction has these steps:
//
//  1. Lock the rows of the successes and of the shared limits, and record the successes.
//  2. Let the limits plan the starts, and search for as many tasks.
//  3. Drop the tasks whose starts a higher type needs, and those that the worker does not admit.
//  4. Charge the limits, and mark the rows as claimed.
//
// No step waits for a lock, so a frozen worker delays no other. If the database rejects a row, the transaction
// isolates that row instead of claiming anything, and the run begins again.
type claimRun struct {
	*claimer
	p     store.TakeParams
	began time.Time

	claimResult // of the latest transaction
}

// claimResult is the state of one transaction of a claimRun.
type claimResult struct {
	t      *claimTx
	limits *claimLimits
	found  selection
	claims []*claim
	wait   time.Duration // if there are no claims; see store.TakeWait

	isolated  bool // it has isolated a row instead
	contended bool // another claim has locked a limit, or this one yields
}

func (r *claimRun) run(ctx context.Context) error {
	for {
		successes := exchange{recorder: r.recorder, successes: r.p.Successes}
		err := r.isolation.write(ctx, func(tx *state.Tx) error { return r.transact(tx, &successes) })
		successes.ended(ctx, err)
		if missing, ok := errors.AsType[missingRateError](err); ok {
			if err = r.o.DB.Read(ctx, missing.create); err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		for _, apply := range r.t.committed {
			apply()
		}
		if !r.isolated {
			return r.dropSkipped(ctx)
		}
	}
}

func (r *claimRun) transact(tx *state.Tx, successes *exchange) (err error) {
	t := &claimTx{Tx: tx, unrecorded: r.p.Unrecorded, prefetched: map[string]any{}, rooms: map[string]*groupRooms{}}
	r.claimResult = claimResult{t: t}
	if err := successes.lock(tx); err != nil {
		return err
	}
	if r.limits, err = r.shared.lock(t, r.p); err != nil {
		return err
	}
	r.limits.all = append(r.limits.all, &workerPace{from: r.began.Add(r.p.Pace.After), ahead: r.p.Ahead})
	if err := r.prefetch(t, r.p, r.limits, min(r.p.Size, maxBatch)); err != nil {
		return err
	}
	unrecorded, err := successes.write(t)
	if r.isolated = r.isolation.classifyRejected(tx); r.isolated || err != nil || unrecorded >= r.p.Size {
		return err
	}
	err = r.claimNext(min(r.p.Size-unrecorded, maxBatch))
	if r.contended = errors.Is(err, errContended); r.contended {
		r.claims = nil
		return nil // the search may have promoted tasks of other types
	}
	return err
}

// claimNext claims up to n tasks: as many as the limits allow, the search finds, and the worker admits.
func (r *claimRun) claimNext(n int) error {
	allowed, ok := r.allowedTypes(r.t, r.p)
	if !ok {
		return nil
	}
	starts, err := r.findTasks(allowed, n)
	if err != nil || len(starts) == 0 {
		return err
	}
	if err = r.choose(allowed, starts); err == nil && len(r.claims) > 0 {
		err = r.write(starts)
	}
	if len(r.t.Rejected.Rows) > 0 {
		return state.ErrRestart
	}
	if err != nil {
		return err
	}
	return r.contents.afterClaim(r.t.Tx, r.claims)
}

// findTasks locks up to n tasks, and returns a start for each that can be claimed.
func (r *claimRun) findTasks(allowed filter, n int) (starts []int64, err error) {
	if starts, r.wait, err = r.limits.plan(r.t, n); err != nil || len(starts) == 0 {
		return nil, err
	}
	if r.found, err = r.findSelected(r.t, r.limits.restrict(allowed), len(starts)); err != nil {
		return nil, err
	}
	if starts = starts[:len(r.found.keys)]; len(starts) == 0 {
		r.wait = r.limits.foundNothing(r.t)
	}
	if r.found.again {
		r.wait = time.Millisecond
	}
	// An expired claim already has a shared slot, which only the end of the task can free for a higher type.
	if len(starts) == 0 || r.found.expired && len(r.p.Concurrency) > 0 {
		return starts, nil
	}
	return r.yield(r.t, r.p, starts)
}

// choose reads the tasks that were found, numbers their attempts, and keeps those before the first that the worker refuses.
func (r *claimRun) choose(allowed filter, starts []int64) error {
	claims, err := r.read(r.t, r.found)
	if err != nil {
		return err
	}
	if claims, err = r.stillAllowed(r.t.Tx, claims, allowed); err != nil {
		return err
	}
	for i, c := range claims[:min(len(claims), len(starts))] {
		r.countAttempt(c)
		if c.start = r.limits.local(max(starts[i], starts[0]+int64(i)*r.p.Pace.Every.Microseconds())); r.p.Admit != nil && !r.p.Admit(i, r.task(c)) {
			break
		}
		r.claims = claims[:i+1]
	}
	return nil
}

// countAttempt numbers the attempt that a claim begins, and decides what the attempts column must hold.
//
// If the column counts failures, an expired claim is one. An attempt beyond the limit is a task's extra run: it has crashed
// during its last attempt, or is pending although it has reached its own limit. The column then keeps its value until
// CountAttempt, so that a crash while the task waits for its start does not use the extra run.
func (r *claimRun) countAttempt(c *claim) {
	attempts, limit := &c.row.Record.Attempts, c.row.MaxAttempts
	c.attemptsAtClaim = *attempts
	if *attempts++; r.found.expired {
		limit = cmp.Or(limit, r.p.MaxAttempts)
	}
	if c.attemptsAtStart = *attempts; !r.o.CountsClaims() {
		if r.found.expired {
			*attempts++
		}
		c.attemptsAtStart = *attempts - 1
	}
	if limit == 0 || *attempts <= limit {
		c.attemptsAtClaim = c.attemptsAtStart
	}
}

// write charges the limits, and marks the rows as claimed.
func (r *claimRun) write(starts []int64) error {
	if err := r.limits.reserve(r.t, r.claims, starts); err != nil {
		return err
	}
	if err := readFailedTasks(r.t.Tx, r.o, r.claims); err != nil {
		return err
	}
	if r.found.expired {
		if err := r.recovery.resume(r.t.Tx, r.claims[0], r.found.stored); err != nil {
			return err
		}
	}
	r.fair.claimed(r.claims)
	o, byAttempts := r.o, map[int][]mapping.SortKey{}
	var owner any = state.Owner(rand.Int64N(1e10)) //nolint:gosec // a fence needs no secrecy; it has at most 20 characters
	for _, c := range r.claims {
		c.fence, byAttempts[c.attemptsAtClaim] = owner, append(byAttempts[c.attemptsAtClaim], c.row.Key)
	}
	for attempts, keys := range byAttempts {
		change := o.Rows.Change().Status(store.InHand).Now(o.ClaimedAt).Attempts(attempts).Set(o.ClaimedBy, `?`, owner)
		if !r.found.stored.canceled {
			r.attempts.addStart(change, r.p.MaxAttempts)
		}
		if err := o.Rows.Update(r.t.Tx, keys, change, `1 = 1`); err != nil {
			return err
		}
	}
	if o.ClaimedBy != "" {
		return queueInCanceledBatch(r.t.Tx, o, r.claims, func(c *claim) { c.batchCanceled = true })
	}
	return r.owners.queueFences(r.t.Tx, r.claims)
}

// dropSkipped removes and isolates the tasks whose claims a trigger has skipped. Each claim would otherwise return them.
func (r *claimRun) dropSkipped(ctx context.Context) error {
	if !slices.ContainsFunc(r.claims, r.contents.claimSkipped) {
		return nil
	}
	skipped := slices.DeleteFunc(slices.Clone(r.claims), func(c *claim) bool { return !r.contents.claimSkipped(c) })
	r.claims, r.wait = slices.DeleteFunc(r.claims, r.contents.claimSkipped), time.Millisecond
	if err := r.isolation.isolateSkipped(ctx, keysOf(skipped)); len(r.claims) == 0 {
		return err
	}
	return nil // the other tasks are claimed, and the next claim meets the skipped rows again
}

func (r *claimRun) tasks() []*store.Task {
	tasks := make([]*store.Task, len(r.claims))
	for i, c := range r.claims {
		tasks[i] = r.task(c)
	}
	return tasks
}

func (r *claimRun) task(c *claim) *store.Task {
	return &store.Task{Record: &c.row.Record, Group: c.group, Batch: c.batch, BatchCanceled: c.batchCanceled, Failure: c.failure,
		Again: r.found.expired, Canceled: r.found.stored.canceled, Deferred: c.deferred,
		LostConnection: c.lostConnection, Uncounted: c.attemptsAtClaim != c.attemptsAtStart, MaxAttempts: c.row.MaxAttempts,
		Start: c.start, Until: r.began.Add(r.o.StuckAfter), Driver: c}
}
