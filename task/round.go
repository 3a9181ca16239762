package task

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// round asks for tasks, one priority after another, until a claim finds some. One claim has all kinds of its priority that
// have room. claimSize decides how many tasks each may get, and the store divides the claim among those that have tasks.
// The round remembers in each kind why it got no more, so that it does not repeat a claim that would be empty.
//
// A kind has a claim of its own in an adopted table, and after a claim with it has failed, so that it stops no other kind.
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
	// costNoted is set once waitForCost has postponed all charged kinds.
	costNoted bool
	// replan is set if a claim has shown that the plans rested on a wrong assumption. Another round then follows at once.
	replan bool
}

// request is the part of a claim for one kind.
type request struct {
	*kindState
	plan              claimPlan
	plannedPrefetchAt time.Time // kind.prefetchAt before the claim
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
	s.polls.endRound(claimed)
	r.answer()
	if s.cfg.Prefetch > 0 {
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

// claims returns the indexes of the kinds in each claim that the round can make, in order.
func (r *round) claims() (claims [][]int) {
	var together []int
	for i, k := range r.kinds {
		if k.alone || !r.features.Native {
			claims = append(claims, []int{i})
		} else {
			together = append(together, i)
		}
		if last := i+1 == len(r.kinds) || r.kinds[i+1].Priority != k.Priority; last && len(together) > 0 {
			claims = append(claims, together)
			together = nil
		}
	}
	return claims
}

func (r *round) askAll(ctx context.Context) (claimed bool) {
	var full []*kindState
	var kept bool
	claims := r.claims()
	for i := 0; i < len(claims) && ctx.Err() == nil; i++ {
		var requests []request
		following := r.following(claims[i], claims[i+1:])
		for _, index := range claims[i] {
			k := &r.seen.kinds[index]
			plan := r.seen.claimSize(k, full)
			kept = kept || plan.kept
			if !plan.retryAt.IsZero() {
				r.retryAt = sooner(r.retryAt, plan.retryAt)
			}
			if plan.full {
				full = append(full, k)
			}
			if plan.size.tasks == 0 {
				k.wait = plan.size.wait
				continue
			}
			plan.room.lower(max(1, (r.cfg.Concurrency+plan.ahead)/(1+following)), Wait{})
			requests = append(requests, request{k, plan, k.prefetchAt})
		}
		requests = r.withoutIdle(requests, claims, i)
		if len(requests) == 0 {
			continue
		}
		if kept && slices.ContainsFunc(requests, func(q request) bool { return q.SharedRate > 0 && q.idleAt.IsZero() }) {
			r.retryIn(0) // the share of that kind ends if it has no task
		}
		if claimed := r.ask(ctx, requests); claimed || r.replan {
			return claimed
		}
		if r.look() { // a kind that the round has passed may have room now
			r.retryIn(0)
		}
	}
	return false
}

// following returns how many later claims have the same priority as one. It must leave each an equal part of the slots.
func (r *round) following(claim []int, later [][]int) (n int) {
	for n < len(later) && r.kinds[later[n][0]].Priority == r.kinds[claim[0]].Priority {
		n++
	}
	return n
}

// withoutIdle returns the requests of claim i. If none of its kinds had a task, it keeps only those for which the forecast
// shows one. It saves that query if the claim is needed anyway: to record the outcomes, or after a wake-up that can concern no other claim.
func (r *round) withoutIdle(requests []request, claims [][]int, i int) []request {
	if len(requests) == 0 {
		return nil
	}
	if r.polls.announced() && len(claims) == 1 || slices.ContainsFunc(requests, func(q request) bool { return q.expectsTasks() }) {
		return requests
	}
	expectsTasks := func(claim []int) bool {
		return slices.ContainsFunc(claim, func(index int) bool { return r.kinds[index].expectsTasks() })
	}
	if r.offers != nil && !slices.ContainsFunc(claims[i+1:], expectsTasks) {
		return requests
	}
	return slices.DeleteFunc(requests, func(q request) bool {
		idle := !r.polls.mayHaveTasks(q.kind, r.forecast)
		if idle {
			r.foundNothing(q.kind)
		}
		return idle
	})
}

// expectsTasks reports whether the next claim of a kind is likely to find a task, or must show that an error has ended.
func (k *kind) expectsTasks() bool { return k.idleAt.IsZero() || k.alone }

// forecast asks for the kinds that had no task.
func (r *round) forecast(within time.Duration) map[string]bool {
	ctx, cancel := context.WithTimeout(r.claiming, storeTimeout)
	defer cancel()
	var types []store.TypeParams
	for _, k := range r.queue.kinds {
		if !k.expectsTasks() {
			types = append(types, k.limits)
		}
	}
	return r.cfg.Tasks.Forecast(ctx, types, within)
}

// ask makes a claim, and reports whether it has found tasks.
func (r *round) ask(ctx context.Context, requests []request) (claimed bool) {
	p, began := r.params(requests), time.Now()
	taking, cancel := context.WithTimeout(r.claiming, storeTimeout)
	results, err := r.cfg.Tasks.Take(taking, p) //nolint:contextcheck // see scheduler.claiming
	cancel()
	r.claimTook.Store(int64(time.Since(began)))
	r.replan = !r.answer() // an outcome that is not recorded still has its slot
	claimed = r.enqueue(requests, results)
	if err != nil {
		r.failed(ctx, requests, err)
	} else {
		r.noteResults(ctx, requests, results)
	}
	if r.replan {
		r.retryIn(0)
	}
	return claimed
}
