package task

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// groupSearchPause is for how many times its duration a search that has found no due group is not repeated.
	groupSearchPause = 4
	// longDebt is the debt, besides one estimate, from which a worker warns.
	longDebt = time.Minute
)

// enqueue adds the tasks of a claim to the queue in the order of their turns, and moves their kinds behind the others of
// their priority. A recovered task goes first, so that no other suspect of the claim can make the queue release it.
func (r *round) enqueue(requests []request, results []store.TakeResult) (claimed bool) {
	var jobs []*job
	for turn, before := 0, -1; len(jobs) > before; turn++ {
		before = len(jobs)
		for i, result := range results {
			if turn >= len(result.Tasks) {
				continue
			}
			j := newJob(result.Tasks[turn], requests[i].kind, r.cfg.Tasks)
			j.prefetched = requests[i].plan.ahead > 0 && j.kind.canWait(j.Task)
			jobs = append(jobs, j)
		}
	}
	if len(jobs) == 0 {
		return false
	}
	r.endTurns(jobs)
	probed := map[string]bool{}
	for _, j := range jobs {
		if !probed[j.Type] {
			probed[j.Type] = true
			j.probe = r.refusals.Paced(j.Type)
			r.refusals.Claimed(j.Type)
		}
	}
	if i := slices.IndexFunc(jobs, func(j *job) bool { return j.Again }); i > 0 {
		jobs = slices.Concat(jobs[i:i+1], jobs[:i], jobs[i+1:])
	}
	r.usage.claimed()
	r.queue.add(jobs)
	return true
}

// endTurns orders the kinds of each priority by their last job in a claim, after those that have none.
func (s *scheduler) endTurns(jobs []*job) {
	last := make([]int, len(s.kinds))
	for i, j := range jobs {
		last[j.kind.index] = i + 1
	}
	slices.SortStableFunc(s.kinds, func(a, b *kind) int {
		return cmp.Or(cmp.Compare(b.Priority, a.Priority), last[a.index]-last[b.index])
	})
}

// failed follows the error of a claim. It can concern only one type, so each kind is then claimed alone.
func (r *round) failed(ctx context.Context, requests []request, err error) {
	for _, q := range requests {
		q.alone = true
	}
	if len(requests) > 1 {
		r.replan = true
		r.cfg.Logger.Debug("cannot claim tasks; trying each type alone", "error", err)
		return
	}
	k := requests[0].kind
	if !k.failing && ctx.Err() == nil {
		r.cfg.Logger.Warn("cannot claim tasks; retrying", "type", k.name, "error", err)
	}
	k.failing = true
	r.postpone(k, r.cfg.Poll, Wait{Reason: store.WaitClaimError})
}

// noteResults remembers in each kind what the claim has shown.
func (r *round) noteResults(ctx context.Context, requests []request, results []store.TakeResult) {
	for i, q := range requests {
		if q.failing && ctx.Err() == nil {
			r.cfg.Logger.Info("task claiming resumed", "type", q.name)
		}
		q.alone = false
		q.failing = false
		q.noteLimit(results[i])
		switch result := results[i]; {
		case len(result.Tasks) > 0:
			r.noteTasks(q, result)
		case q.prefetchAt != q.plannedPrefetchAt: // kind.admit has refused its next task
			q.idleAt = time.Time{}
			r.replan = true
		default:
			r.noteWait(q, result.Wait)
		}
	}
	if slices.ContainsFunc(results, func(result store.TakeResult) bool { return len(result.Tasks) > 0 }) {
		r.noteOtherKinds(requests, results)
	}
}

// noteTasks records what would delay a further task of a kind, and when the store can offer enough further starts.
func (r *round) noteTasks(q request, result store.TakeResult) {
	q.idleAt = time.Time{}
	q.wait = q.reason(result)
	q.delayedBy = Wait{}
	if isRate(result.Wait.Reason) {
		q.delayedBy = q.wait
	}
	if len(q.limits.Rates) > 0 {
		last, ahead := result.Tasks[len(result.Tasks)-1].Start, r.seen.horizon()
		q.notBefore = later(q.notBefore, last.Add(ahead/5+r.jitter-ahead))
		q.postponed = q.wait
	}
}

func isRate(reason store.WaitReason) bool {
	return reason == store.WaitRate || reason == store.WaitInstanceRate
}

// reason returns why a kind has got no further task. If the sizes in its plan were the cause, the plan knows their limits.
func (q request) reason(result store.TakeResult) Wait {
	switch {
	case result.Wait.Reason != store.WaitConcurrency:
		return waitOf(result.Wait)
	case len(result.Tasks) >= q.plan.size.tasks:
		return q.plan.size.wait
	}
	return q.plan.room.wait
}

// noteOtherKinds follows a claim with tasks. If it has reached a limit of the worker, that is also the reason of the
// kinds with a lower priority, which the round has not asked. A rate of the worker delays the tasks of all kinds.
func (r *round) noteOtherKinds(requests []request, results []store.TakeResult) {
	var reached Wait
	for i, q := range requests {
		if len(results[i].Tasks) > 0 && !q.wait.OfType {
			reached = cmp.Or(reached, q.wait)
		}
	}
	for _, k := range r.kinds {
		exempt := k.ofFailures && reached.Reason != store.WaitConcurrency || reached.Reason == store.WaitCost && !k.charged()
		if reached.Reason == "" || exempt {
			continue
		}
		if isRate(reached.Reason) && !k.delayedBy.OfType {
			k.delayedBy = reached
		}
		if k.Priority < requests[0].Priority {
			k.wait = reached
		}
	}
}

// noteWait decides when to ask again for a kind that has got no task.
func (r *round) noteWait(q request, wait store.TakeWait) {
	switch wait.Reason {
	case store.WaitConcurrency: // other kinds had their turns first
		q.idleAt = time.Time{}
		q.wait = q.plan.room.wait
		r.replan = true
	case store.WaitCost:
		r.waitForCost(q.kind, wait)
	case store.WaitSharedConcurrency, store.WaitGroupRate, store.WaitHeld:
		r.waitForLimit(q.kind, wait)
	default:
		if wait.For > 0 {
			r.postpone(q.kind, r.varied(wait.For), waitOf(wait))
		} else {
			r.foundNothing(q.kind)
		}
	}
}

func (r *round) foundNothing(k *kind) {
	k.limited = reachedLimit{}
	k.idleAt = time.Now()
	k.wait = Wait{}
	r.retryIn(r.polls.foundNothing(k))
}

// postpone leaves a kind out of the claims for some time.
func (r *round) postpone(k *kind, d time.Duration, reason Wait) {
	k.notBefore = time.Now().Add(d)
	k.postponed = reason
	k.wait = reason
	r.retryIn(d)
}

// varied adds the jitter to a wait, unless that is short.
func (r *round) varied(wait time.Duration) time.Duration {
	if wait <= r.seen.horizon()/10 {
		return wait
	}
	return wait + r.jitter
}

// waitForLimit follows a claim that a shared limit has left empty. A slot can become free, and a task
// of another group can arrive, at any time, so the kind is asked again like one without tasks.
func (r *round) waitForLimit(k *kind, wait store.TakeWait) {
	k.idleAt = time.Now()
	k.wait = waitOf(wait)
	if poll := r.polls.foundNothing(k); wait.For == 0 || wait.For > poll {
		wait.For = poll
	}
	if wait.Reason == store.WaitGroupRate {
		k.notBefore = time.Now().Add(min(wait.For, groupSearchPause*time.Duration(r.claimTook.Load())))
		k.postponed = k.wait
	}
	r.retryIn(wait.For)
}

// waitForCost postpones all charged kinds to the same time, so that they keep their order.
func (r *round) waitForCost(k *kind, wait store.TakeWait) {
	k.idleAt = time.Now()
	if r.costNoted {
		return
	}
	r.costNoted = true
	if wait.Debt > longDebt+k.limits.Cost.Every && time.Until(k.postponed.Until) < longDebt/2 {
		r.cfg.Logger.Warn("reported costs delay the next task", "for", wait.Debt.Round(time.Second), "hint", "if a report was wrong, retry a waiting task")
	}
	delay, reason := r.varied(wait.For), waitOf(wait)
	until := time.Now().Add(delay)
	for _, other := range r.kinds {
		if other.charged() {
			other.notBefore = later(other.notBefore, until)
			other.postponed = reason
			other.wait = reason
		}
	}
	r.retryIn(delay)
}
