package task

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// Under a rate, a claim takes the tasks for one claim window, when those that wait need less than that.
	minClaimWindow, usualClaimWindow, maxClaimWindow = 50 * time.Millisecond, 200 * time.Millisecond, 500 * time.Millisecond
	// claimAhead is how long before their starts a store lets tasks be claimed.
	claimAhead = time.Second
	// maxJitter varies the waits for a shared rate, so that it is not always the same worker that asks first.
	maxJitter = 100 * time.Millisecond
)

// round asks the kinds for tasks in their order, until a claim finds some.
type round struct {
	*scheduler
	held   map[string]time.Duration // see refusal.Tracker.Held
	jitter time.Duration            // the same for all kinds, so that they keep their order
	wait   time.Duration            // until the next round, if this one finds nothing
	full   []*kind                  // those that may have tasks, for which the worker had no room
	kept   bool                     // a kind was left fewer tasks because of the shares of others
}

// claim adds the tasks of one claim to the queue, or returns when to try again.
func (s *scheduler) claim(ctx context.Context) (wait time.Duration, claimed bool) {
	s.polls.beginRound()
	if s.adjustments.refunded.Swap(false) {
		s.costLater = time.Time{}
	}
	r := round{scheduler: s, held: s.refusals.Held(), jitter: rand.N(maxJitter), wait: s.polls.interval} //nolint:gosec // it needs no secrecy
	for _, d := range r.held {
		r.retryIn(d)
	}
	jobs, ended := r.askAll(ctx)
	s.enqueue(jobs)
	if s.prefetches {
		s.queue.setShares(r.shares(true))
	}
	if ended {
		return 0, len(jobs) > 0
	}
	return r.wait, false
}

func (r *round) askAll(ctx context.Context) (jobs []*job, ended bool) {
	for i := 0; i < len(r.kinds) && !ended && ctx.Err() == nil; i++ {
		ahead := r.ahead(r.kinds[i])
		if size := r.size(i, ahead); size > 0 {
			jobs, ended = r.ask(ctx, i, size)
		}
		for _, j := range jobs {
			j.ahead = ahead > 0 && j.canWait(j.Task)
		}
	}
	return jobs, ended
}

func (r *round) retryIn(d time.Duration) { r.wait = min(r.wait, d) }

// size returns how many tasks to claim of the kind at index i.
func (r *round) size(i, ahead int) int {
	k := r.kinds[i]
	room := r.room(k, ahead)
	if room == 0 || r.follows(k) {
		return 0
	}
	if d := time.Until(r.nextClaim(k)); d > 0 {
		r.retryIn(d)
		return 0
	}
	free, kept := r.freeFor(k, ahead)
	r.kept = r.kept || kept > 0
	switch {
	case free <= 0 && k.recentlyIdle():
		r.retryIn(maxIdle - time.Since(k.idleAt))
		return 0
	case free <= 0:
		r.full = append(r.full, k)
		return 0
	case r.givesWay(k):
		r.retryIn(0)
		return 0
	case !r.batching:
		return 1
	}
	sharing := 1 // each kind of the same priority whose turn follows is left a share of the slots
	for i+sharing < len(r.kinds) && r.kinds[i+sharing].Priority == k.Priority {
		sharing++
	}
	return min(room, free, max(1, (r.cfg.Concurrency+ahead)/sharing))
}

// follows reports whether a kind must wait for one whose turn came first, but which had no room.
func (r *round) follows(k *kind) bool {
	return slices.ContainsFunc(r.full, func(first *kind) bool {
		return first.Priority > k.Priority || first.lookahead.active() && k.lookahead.active()
	})
}

// canRun reports whether a kind is neither held nor at its own concurrency.
func (r *round) canRun(k *kind, ahead int) bool {
	return k.busy < k.Concurrency+ahead && (k.name == "" || r.held[k.name] == 0)
}

// room returns how many tasks the hold, the concurrency and the rates of a kind allow to be claimed.
func (r *round) room(k *kind, ahead int) int {
	if !r.canRun(k, ahead) {
		return 0
	}
	n := k.Concurrency + ahead - k.busy
	for _, p := range k.pacers {
		b, window := r.queue.backlog(p, k), r.claimWindow(p)
		if excess := b.needed - r.lead(p, b, window); excess >= 0 {
			r.reachedRate(k, p).delayedUntil(time.Now().Add(b.needed))
			r.retryIn(max(b.first, excess, time.Millisecond))
			return 0
		}
		n = min(n, 1+int((window-1)/max(1, p.every)))
	}
	return n
}

// lead returns how short a pacer's backlog must be for a claim.
func (s *scheduler) lead(p *pacer, b backlog, window time.Duration) time.Duration {
	switch {
	case !p.ofType && b.tasks == 0: // no other task can use the slot meanwhile
		return claimAhead
	case p.ofType && s.cfg.SharedRate > 0: // the other types would otherwise reserve the starts that this one needs
		return 2 * window
	}
	return window
}

// claimWindow is long enough for the next claim to end before the waiting tasks have started. Under a type's rate, they
// need up to three windows, and must not occupy the slots of other types.
func (s *scheduler) claimWindow(p *pacer) time.Duration {
	window := usualClaimWindow
	if p.ofType {
		window = min(window, time.Duration(s.equalShare())*min(p.every, window)/3)
	}
	return min(max(window, minClaimWindow, 4*s.claimTook), maxClaimWindow)
}

// ask claims tasks of the kind at index i, and reports whether that ends the round.
func (r *round) ask(ctx context.Context, i, size int) (jobs []*job, ends bool) {
	k := r.kinds[i]
	r.batch.Size, r.batch.Reached = size, store.ReachedLimit{}
	r.batch.NoRecovery = r.suspects.exclusive()
	r.batch.Forecast = r.polls.forecastFor(k)
	p, admission := r.params(k), admission{kind: k}
	if k.lookahead.allowed {
		admission.freeSlots, p.Admit = r.queue.freeSlots(k), admission.admit
	}
	first, wait, err := r.take(p) //nolint:contextcheck // see scheduler.claiming
	r.logAvailability(ctx, k, err)
	recorded := r.answerOffers()
	if r.kept && k.SharedRate > 0 && k.idleAt.IsZero() && first == nil { // its share may have ended
		r.retryIn(0)
	}
	if admission.needsSlot {
		k.lookahead.suspended = time.Now().Add(maxSlotWait)
	}
	switch {
	case err != nil: // it may concern only this type
		r.postpone(k, r.cfg.Poll)
	case first != nil:
		k.idleAt = time.Time{}
		r.endTurn(i)
		return r.collect(k, first, p), true
	case admission.needsSlot:
		k.idleAt = time.Time{}
		return nil, true
	case r.batch.Reached.Limit != "":
		r.waitForLimit(k, wait)
	case wait > 0 && len(k.rates) > 0:
		k.reached.sharedRate.delayedUntil(time.Now().Add(wait))
		r.postpone(k, r.varied(wait))
	case wait > 0:
		r.postpone(k, wait)
	case recorded:
		k.idleAt = time.Now()
		k.reached.inStore.Store(nil)
		r.retryIn(r.polls.foundNothing(k))
	}
	return nil, !recorded // fewer slots are free than were assumed
}

func (r *round) postpone(k *kind, d time.Duration) {
	k.later = time.Now().Add(d)
	r.retryIn(d)
}

// varied adds the jitter to a long wait. Other stores may not reserve starts ahead, so their waits are exact.
func (r *round) varied(wait time.Duration) time.Duration {
	if !r.batching || wait <= maxJitter {
		return wait
	}
	return wait + r.jitter
}

func (r *round) params(k *kind) store.TakeParams {
	p := k.takeParams()
	p.Batch, p.MaxAttempts = &r.batch, k.MaxAttempts
	if len(r.held) > 0 {
		p.Except = slices.Sorted(maps.Keys(r.held))
	}
	for _, higher := range r.kinds {
		if higher.Priority <= k.Priority || higher.away || !r.canRun(higher, 0) {
			continue
		}
		if other, shares := r.yieldTo(k, higher); shares {
			p.YieldTo = append(p.YieldTo, other)
		}
	}
	return p
}

func (s *scheduler) take(p store.TakeParams) (*store.Task, time.Duration, error) {
	ctx, cancel := context.WithTimeout(s.claiming, storeTimeout)
	defer cancel()
	began := time.Now()
	t, wait, err := s.cfg.Tasks.Take(ctx, p)
	if s.batch.Forecast == nil || len(s.batch.Successes) > 0 { // otherwise there may have been no claim
		s.claimTook = time.Since(began)
	}
	return t, wait, err
}

// collect returns all tasks of the claim whose first task is t. Those that Take withholds are unwanted.
func (r *round) collect(k *kind, t *store.Task, p store.TakeParams) (jobs []*job) {
	for t != nil {
		jobs, t = append(jobs, newJob(t, k)), nil
		if len(r.batch.Claimed) > 0 {
			t, _, _ = r.cfg.Tasks.Take(r.claiming, p) // it needs no database, and the next claim reports an error
		}
	}
	jobs[0].probe = r.refusals.Paced(jobs[0].Task.Type)
	r.refusals.Claimed(jobs[0].Task.Type)
	if last := jobs[len(jobs)-1].Start; len(k.rates) > 0 {
		k.reached.sharedRate.delayedUntil(last)
		if r.batching { // the store would allow only a few further starts
			k.later = last.Add(usualClaimWindow + r.jitter - claimAhead)
		}
	}
	for _, t := range r.batch.Claimed {
		withheld := newJob(t, k)
		withheld.unwanted = true
		jobs = append(jobs, withheld)
	}
	r.batch.Claimed = nil
	return jobs
}

func newJob(t *store.Task, k *kind) *job {
	now := time.Now()
	t.MaxAttempts = cmp.Or(t.MaxAttempts, k.MaxAttempts)
	t.Start = later(t.Start, now)
	return &job{Task: t, kind: k, claimed: now}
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
	case err != nil && !k.away:
		s.cfg.Logger.Warn("cannot claim tasks; retrying", "type", k.name, "error", err)
	case err == nil && k.away:
		s.cfg.Logger.Info("task claiming resumed", "type", k.name)
	}
	k.away = err != nil
}
