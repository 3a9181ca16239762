package tasks

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// noRoom is the wait of a type that may have further tasks, which the claim cannot take.
var noRoom = store.TakeWait{Reason: store.WaitConcurrency}

// searchAgain is the wait of a type whose next claim can find a task at once.
var searchAgain = store.TakeWait{For: time.Millisecond}

// typeClaim is the part of a claim's transaction that concerns one type.
//
// The limits of a type are applied twice. Before the search, they say how many tasks the type could get if it were alone.
// When the claim has divided its tasks, they give each its start, after those of the earlier types that share a limit.
type typeClaim struct {
	store.TypeParams
	contender
	run *claimRun

	allowed filter
	limits  *claimLimits // nil until their locks are queued
	opened  bool         // open has been called
	most    int          // the tasks that the limits allow

	selected selection
	claims   []*claim // those of the selected tasks that it takes
	wait     store.TakeWait
}

// typeHistory is what the previous claim of a type has shown. It only predicts the queries of the next one.
type typeHistory struct {
	due  bool // the type had ready tasks
	busy bool // it had at least as many as the claim asked for
}

func (r *claimRun) newTypeClaim(p store.TypeParams) *typeClaim {
	c := &typeClaim{TypeParams: p, run: r, wait: noRoom}
	c.contender = contender{size: cmp.Or(p.Size, r.p.Size), room: cmp.Or(p.Room, r.p.Size), busy: r.history.get(p.Type).busy, search: c.lockTasks}
	if p.Type != "" && r.p.Singly != nil && r.p.Singly(p.Type) {
		c.size = 1
	}
	return c
}

// doubtful reports whether the claim must find a task of the type before it locks the type's limits or lists its groups.
// A caller that names only one type expects a task.
func (c *typeClaim) doubtful() bool {
	r := c.run
	return len(r.types) > 1 && !r.history.get(c.Type).due && (hasSharedLimits(c.TypeParams) || r.fair.groups.expected(c.Type))
}

// prefetch queues what open and the first search will probably need.
func (c *typeClaim) prefetch() {
	r := c.run
	allowed, ok := r.allowedTypes(r.t, r.p, c.TypeParams)
	switch {
	case !ok:
	case c.doubtful():
		r.fair.prefetchDue(r.t, allowed)
	case len(r.shared.recount(r.t, c.TypeParams, r.p.Outcomes)) == 0:
		c.lockLimits()
		r.prefetchSearch(r.t, c.limits.restrict(allowed), c.share)
	}
}

func (c *typeClaim) lockLimits() {
	r := c.run
	c.limits = r.shared.lock(r.t, c.TypeParams)
	c.limits.addPace(&workerPace{Pace: c.Pace, began: r.began, ahead: r.p.Ahead, starts: &r.paced})
}

// open locks the limits of the type, unless it can get no task, and finds out how many tasks they allow.
func (c *typeClaim) open() error {
	r, t := c.run, c.run.t
	c.opened = true
	c.wait = store.TakeWait{}
	var ok bool
	if c.allowed, ok = r.allowedTypes(t, r.p, c.TypeParams); !ok {
		if t.held[c.Type] > 0 {
			c.wait = store.TakeWait{Reason: store.WaitHeld, OfType: true}
		}
		return nil
	}
	if c.limits == nil {
		if ok, err := c.mayGetTasks(); !ok || err != nil {
			return err
		}
		c.lockLimits()
		r.prefetchSearch(t, c.limits.restrict(c.allowed), c.asked)
	}
	starts, wait, err := c.limits.plan(t, min(c.size, maxBatch))
	c.most = len(starts)
	c.wait = wait
	return err
}

// mayGetTasks looks for a reason not to lock the limits: the type has no due task, or all of its shared slots are taken.
// Workers that wait for a slot would otherwise keep the lock from the one that has a slot to fill.
func (c *typeClaim) mayGetTasks() (bool, error) {
	r := c.run
	if c.doubtful() {
		if due, err := r.fair.anyDue(r.t, c.allowed); !due || err != nil {
			return false, err
		}
		r.history.set(c.Type, typeHistory{due: true})
	}
	for _, slots := range r.shared.recount(r.t, c.TypeParams, r.p.Outcomes) {
		if err := slots.count(r.t); err != nil || slots.full {
			c.wait = slots.reached(c.Type)
			return false, err
		}
	}
	return true, nil
}

// lockTasks implements contender.search.
func (c *typeClaim) lockTasks(n int) (int, error) {
	err := c.find(n)
	if errors.Is(err, errContended) {
		c.omit(err)
		return 0, nil
	}
	return len(c.selected.keys), err
}

func (c *typeClaim) find(n int) (err error) {
	r, t := c.run, c.run.t
	if !c.opened {
		err = c.open()
	} else if c.selected.expired { // a recovery is the only task of its type
		return nil
	}
	if err != nil || c.most == 0 {
		return err
	}
	c.selected, err = r.findSelected(t, c.limits.restrict(c.allowed), min(n, c.most))
	if err != nil {
		return err
	}
	found := len(c.selected.keys)
	r.history.set(c.Type, typeHistory{due: found > 0 || r.fair.groups.met(c.Type), busy: found == n})
	switch {
	case c.selected.expired && t.recovering:
		c.selected = selection{}
		c.wait = searchAgain
	case c.selected.expired:
		t.recovering = true
	case found == 0 && c.selected.again:
		c.wait = searchAgain
	case found == 0:
		c.wait = c.limits.foundNothing()
	}
	return nil
}

// omit leaves the type out of the claim, because another claim has locked one of its limits or because it yields.
func (c *typeClaim) omit(cause error) {
	c.selected, c.claims = selection{}, nil
	c.wait = store.TakeWait{Reason: store.WaitContended, For: c.run.contention.delay(c.Type)}
	if errors.Is(cause, errYields) {
		c.wait.Reason = store.WaitPriority
	}
}

// reserve gives the admitted tasks their starts and charges the limits. It drops the tasks that get no start.
func (c *typeClaim) reserve() error {
	t, limits, admitted := c.run.t, c.limits, c.claims
	c.claims = nil
	starts, wait, err := limits.plan(t, len(admitted))
	if err != nil || len(starts) == 0 {
		c.wait = wait
		return err
	}
	if limits.onlyRecovery() && !c.selected.expired { // an earlier type has taken the last slot
		c.wait = limits.full
		return nil
	}
	// An expired claim already has a shared slot, which only the end of the task can free for a higher type.
	if !c.selected.expired || len(c.Concurrency) == 0 {
		if starts, err = c.run.yield(c.TypeParams, starts); err != nil {
			return err
		}
	}
	c.claims = admitted[:len(starts)]
	for i, claimed := range c.claims {
		claimed.slot.recovered = c.selected.expired
		claimed.start = limits.local(max(starts[i], starts[0]+int64(i)*c.Pace.Every.Microseconds()))
	}
	if err := limits.reserve(t, c.claims, starts); err != nil {
		return err
	}
	if reached := limits.reached(c.claims); reached.Reason != "" {
		c.wait = reached
	}
	return nil
}

// divided sets the wait of a type whose search has found tasks, once the claim has decided on its share.
func (c *typeClaim) divided() {
	if len(c.selected.keys) == 0 {
		return
	}
	c.wait = store.TakeWait{}
	if c.share < c.found || !c.exhausted() {
		c.wait = noRoom
	}
	c.selected.keys = c.selected.keys[:c.share]
	if c.selected.claims != nil {
		c.selected.claims = c.selected.claims[:c.share]
	}
}

// result follows the commit.
func (c *typeClaim) result() store.TakeResult {
	r := c.run
	if c.opened && !slices.Contains([]store.WaitReason{store.WaitContended, store.WaitPriority}, c.wait.Reason) {
		r.contention.end(c.Type)
	}
	result := store.TakeResult{Wait: c.wait}
	for _, claimed := range c.claims {
		result.Tasks = append(result.Tasks, c.task(claimed))
	}
	if len(c.claims) == 0 && c.wait.Reason == store.WaitSharedConcurrency && r.t.freedSlot {
		result.Wait = searchAgain
	}
	if len(c.claims) == 0 && c.wait.For == 0 && len(r.p.Outcomes) > 0 && r.o.Where.Selected() != `` {
		result.Wait.For = searchAgain.For // the search has not seen the outcomes, on which the mapping's condition can depend
	}
	return result
}

func (c *typeClaim) task(claimed *claim) *store.Task {
	r := c.run
	return &store.Task{Record: &claimed.row.Record, Group: claimed.group, Batch: claimed.batch, BatchCanceled: claimed.batchCanceled, Failure: claimed.failure,
		Again: c.selected.expired, Canceled: c.selected.stored.canceled, Deferred: claimed.deferred,
		LostConnection: claimed.lostConnection, Uncounted: claimed.attemptsAtClaim != claimed.attemptsAtStart, MaxAttempts: claimed.row.MaxAttempts,
		Start: claimed.start, Until: r.began.Add(r.o.StuckAfter), Driver: claimed}
}

// countAttempt numbers the attempt that a claim begins, and decides what the attempts column must hold.
//
// If the column counts failures, an expired claim is one. An attempt beyond the limit is a task's extra run: it has crashed
// during its last attempt, or is pending although it has reached its own limit. The column then keeps its value until
// CountAttempt, so that a crash while the task waits for its start does not use the extra run.
func (c *typeClaim) countAttempt(claimed *claim) {
	attempts, limit := &claimed.row.Record.Attempts, claimed.row.MaxAttempts
	claimed.attemptsAtClaim = *attempts
	*attempts++
	if c.selected.expired {
		limit = cmp.Or(limit, c.MaxAttempts)
	}
	claimed.attemptsAtStart = *attempts
	if !c.run.o.CountsClaims() {
		if c.selected.expired {
			*attempts++
		}
		claimed.attemptsAtStart = *attempts - 1
	}
	if *attempts <= cmp.Or(limit, math.MaxInt) {
		claimed.attemptsAtClaim = claimed.attemptsAtStart
	}
}
