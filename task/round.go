package task

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// groupSearchPause is for how many times its duration a search that has found no due group is not repeated.
	groupSearchPause = 4
	// With manySlots, tasks start in so quick a succession that their order within a claim cannot be observed.
	manySlots = 64
	// longDebt is the debt, besides one estimate, from which a worker warns.
	longDebt = time.Minute
)

// round asks the kinds for tasks in the order of their turns, until a claim finds some. claimSize decides how many each may
// have. The round carries that out, and remembers in the kind why a claim was empty, so that it does not repeat a claim that would be empty.
type round struct {
	*scheduler
	seen    situation
	offers  *offers                  // those that seen counts as offered; nil once they are answered
	held    map[string]time.Duration // see refusal.Tracker.Held
	retryAt time.Time                // of the next round, if this one finds nothing
	// noRecovery is set while an attempt runs alone.
	noRecovery bool
	// jitter varies the waits for a shared rate, so that it is not always the same worker that asks first.
	// It is the same for all kinds, so that they keep their order.
	jitter time.Duration
}

// claim adds the tasks of one claim to the queue. If there may be no more, it returns when to try again.
func (s *scheduler) claim(ctx context.Context) (wait time.Duration, claimed bool) {
	s.polls.beginRound()
	s.endWaitsForRefunds()
	r := round{scheduler: s, held: s.refusals.Held(), retryAt: time.Now().Add(s.polls.interval)}
	for _, d := range r.held {
		r.retryIn(d)
	}
	r.look()
	r.jitter = rand.N(r.seen.horizon() / 10) //nolint:gosec // it needs no secrecy
	claimed = r.askAll(ctx)
	if r.answer(); s.cfg.Prefetch > 0 {
		s.queue.change(r.keepShares)
	}
	return time.Until(r.retryAt), claimed
}

// look reads the situation, and takes the offers that it counts. It reports whether a job has ended since the last look.
func (r *round) look() (changed bool) {
	r.queue.mu.Lock()
	defer r.queue.mu.Unlock()
	r.seen, r.offers, r.noRecovery = r.situation(r.held), r.queue.takeOffers(), r.queue.suspects.exclusive()
	return r.drainChanges()
}

func (r *round) answer() (recorded bool) {
	r.queue.change(func() { recorded, r.offers = r.queue.answer(r.offers), nil })
	return recorded
}

// keepShares tells the queue which slots its prefetched tasks must leave free. It needs the lock of the queue.
func (r *round) keepShares() {
	seen := r.situation(r.held)
	for i := range seen.kinds {
		r.queue.slots.kinds[seen.kinds[i].index].share = seen.shareOf(&seen.kinds[i])
	}
}

func (r *round) retryIn(d time.Duration) { r.retryAt = sooner(r.retryAt, time.Now().Add(d)) }

func (r *round) askAll(ctx context.Context) (claimed bool) {
	var full []*kindState
	var kept bool
	for i := 0; i < len(r.kinds) && ctx.Err() == nil; i++ {
		k, plan := &r.seen.kinds[i], r.seen.claimSize(i, full)
		if kept = kept || plan.kept; !plan.retryAt.IsZero() {
			r.retryAt = sooner(r.retryAt, plan.retryAt)
		}
		switch {
		case plan.full:
			full = append(full, k)
		case plan.rate != nil && plan.rate.tasks == 0:
			plan.rate.pacer.delayed(plan.rate.needed)
		case plan.size == 0:
		case r.offers == nil && !r.polls.mayHaveTasks(k.kind, r.forecast):
			r.foundNothing(k.kind)
		default:
			if kept && k.SharedRate > 0 && k.idleAt.IsZero() { // its share ends if it has no task
				r.retryIn(0)
			}
			if claimed, ends := r.ask(ctx, i, plan); ends {
				return claimed
			}
			if r.look() { // a kind that the round has passed may have room now
				r.retryIn(0)
			}
		}
	}
	return false
}

func (r *round) forecast(within time.Duration) map[string]bool {
	ctx, cancel := context.WithTimeout(r.claiming, storeTimeout)
	defer cancel()
	claims := make([]store.TakeParams, len(r.kinds))
	for i, k := range r.queue.kinds {
		claims[i] = k.limits
	}
	return r.cfg.Tasks.Forecast(ctx, claims, within)
}

// ask claims tasks of the kind at index i. It ends the round if it finds some, or if the plan rested on a wrong assumption.
func (r *round) ask(ctx context.Context, i int, plan claimPlan) (claimed, ends bool) {
	k := &r.seen.kinds[i]
	p, began, prefetchAt := r.params(k, plan), time.Now(), k.prefetchAt
	taking, cancel := context.WithTimeout(r.claiming, storeTimeout)
	tasks, wait, err := r.cfg.Tasks.Take(taking, p) //nolint:contextcheck // see scheduler.claiming
	cancel()
	r.claimTook.Store(int64(time.Since(began)))
	r.logAvailability(ctx, k.kind, err)
	// The plan was wrong if a success still has its slot, or if kind.admit has met a task that cannot be prefetched.
	replan := !r.answer() || k.prefetchAt != prefetchAt
	switch {
	case err != nil: // it may concern only this type
		r.postpone(k.kind, r.cfg.Poll)
	case len(tasks) > 0:
		r.noteStarts(k, tasks, p)
		r.enqueue(k.kind, tasks, plan)
		r.endTurn(i)
		return true, true
	case k.prefetchAt != prefetchAt:
		k.idleAt = time.Time{}
	case wait.Reached.Limit != "":
		r.waitForLimit(k.kind, wait)
	case wait.For > 0:
		k.slowestSharedRate().delayed(wait.For)
		r.postpone(k.kind, r.varied(wait.For))
	case !replan:
		r.foundNothing(k.kind)
	}
	if replan {
		r.retryIn(0)
	}
	return false, replan
}

func (r *round) params(k *kindState, plan claimPlan) store.TakeParams {
	p := k.limits
	p.Size, p.Ahead, p.Pace, p.MaxAttempts = plan.size, r.seen.horizon(), k.pace(), k.MaxAttempts
	p.Except, p.Singly, p.Unrecorded = slices.Sorted(maps.Keys(r.held)), r.refusals.Paced, r.unrecorded
	p.NoRecovery, p.AnyOrder = r.noRecovery, min(k.Concurrency, r.cfg.Concurrency) >= manySlots
	if r.offers != nil {
		p.Successes = r.offers.successes
	}
	if r.seen.total[blocked] > 0 {
		p.ExceptGroups = r.queue.blockedGroups()
	}
	if k.canPrefetch(&r.cfg) {
		p.Admit = k.admit(r.seen.freeSlots(k))
	}
	for _, higher := range r.seen.kinds {
		if higher.Priority <= k.Priority || higher.failing || higher.held || higher.count.claims() >= higher.Concurrency {
			continue
		}
		if other, shares := r.yieldTo(k.kind, higher.kind); shares {
			p.YieldTo = append(p.YieldTo, other)
		}
	}
	return p
}

// pace returns when Config.Rate lets further tasks of a kind start. A type with its own rate goes before the tasks that wait.
func (k *kindState) pace() store.Pace {
	if len(k.backlogs) == 0 || k.backlogs[len(k.backlogs)-1].pacer.shared {
		return store.Pace{}
	}
	b := k.backlogs[len(k.backlogs)-1]
	if k.SharedRate > 0 {
		b.free = b.needed - time.Duration(b.tasks)*b.pacer.every
	}
	return store.Pace{After: b.free, Every: b.pacer.every}
}

func (r *round) enqueue(k *kind, tasks []*store.Task, plan claimPlan) {
	jobs := make([]*job, len(tasks))
	for i, t := range tasks {
		jobs[i] = newJob(t, k, r.cfg.Tasks)
		jobs[i].prefetched = plan.ahead > 0 && k.canWait(t)
	}
	jobs[0].probe = r.refusals.Paced(jobs[0].Type)
	r.refusals.Claimed(jobs[0].Type)
	r.usage.claimed()
	k.idleAt = time.Time{}
	r.queue.add(jobs)
}

// noteStarts records which rate has delayed the last task of a claim, and when the store can offer enough further starts.
func (r *round) noteStarts(k *kindState, tasks []*store.Task, p store.TakeParams) {
	last, paced := tasks[len(tasks)-1].Start, r.seen.now.Add(p.Pace.After+time.Duration(len(tasks)-1)*p.Pace.Every)
	if last.Sub(paced) > time.Since(r.seen.now) {
		k.slowestSharedRate().delayed(time.Until(last))
	} else if p.Pace.Every > 0 {
		k.pacers[len(k.pacers)-1].delayed(time.Until(paced))
	}
	if len(k.limits.Rates) > 0 {
		k.notBefore = last.Add(p.Ahead/5 + r.jitter - p.Ahead)
	}
}

func (r *round) foundNothing(k *kind) {
	k.idleAt, k.reached = time.Now(), reachedLimit{}
	r.retryIn(r.polls.foundNothing(k))
}

func (r *round) postpone(k *kind, d time.Duration) {
	k.notBefore = time.Now().Add(d)
	r.retryIn(d)
}

// varied adds the jitter to a long wait.
func (r *round) varied(wait time.Duration) time.Duration {
	if wait <= r.seen.horizon()/10 {
		return wait
	}
	return wait + r.jitter
}

// waitForLimit follows a claim that a shared limit has left empty. A slot can become free, and a task
// of another group can arrive, at any time, so the kind is asked again like one without tasks.
func (r *round) waitForLimit(k *kind, wait store.TakeWait) {
	if k.idleAt = time.Now(); wait.Reached.Limit == store.LimitCost {
		r.waitForCost(k, wait)
		return
	}
	if poll := r.polls.foundNothing(k); wait.For == 0 || wait.For > poll {
		wait.For = poll
	}
	if wait.Reached.Limit == store.LimitGroupEvery {
		k.notBefore = time.Now().Add(min(wait.For, groupSearchPause*time.Duration(r.claimTook.Load())))
	}
	r.noteLimit(k, wait)
	r.retryIn(wait.For)
}

// waitForCost postpones all charged kinds to the same time, so that they keep their order.
func (r *round) waitForCost(k *kind, wait store.TakeWait) {
	if debt := wait.Reached.For; debt > longDebt+k.limits.Cost.Every && time.Until(k.reached.current().Until) < longDebt/2 {
		r.cfg.Logger.Warn("reported costs delay the next task", "for", debt.Round(time.Second), "hint", "if a report was wrong, retry a waiting task")
	}
	wait.For = r.varied(wait.For)
	until := time.Now().Add(wait.For)
	for _, other := range r.kinds {
		if other.charged() {
			other.notBefore = later(other.notBefore, until)
			r.noteLimit(other, wait)
		}
	}
	r.retryIn(wait.For)
}

// endTurn moves the kind at index i behind the others of its priority.
func (s *scheduler) endTurn(i int) {
	for ; i+1 < len(s.kinds) && s.kinds[i+1].Priority == s.kinds[i].Priority; i++ {
		s.kinds[i], s.kinds[i+1] = s.kinds[i+1], s.kinds[i]
	}
}

// logAvailability logs when the claims of a kind begin to fail, and when they succeed again.
func (s *scheduler) logAvailability(ctx context.Context, k *kind, err error) {
	switch {
	case ctx.Err() != nil:
		return
	case err != nil && !k.failing:
		s.cfg.Logger.Warn("cannot claim tasks; retrying", "type", k.name, "error", err)
	case err == nil && k.failing:
		s.cfg.Logger.Info("task claiming resumed", "type", k.name)
	}
	k.failing = err != nil
}
