package task

import (
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// groupSearchPause is for how many times its duration a search that has found no due group is not repeated.
	groupSearchPause = 4
	// longDebt is the debt, besides one estimate, from which a worker warns.
	longDebt = time.Minute
)

// waitForLimit follows a claim that a limit of a store.TaskLimiter has left empty. A slot can become free, and a task
// of another group can arrive, at any time, so the kind is asked again like one without tasks.
func (r *round) waitForLimit(k *kind, wait time.Duration) {
	k.idleAt = time.Now()
	if r.batch.Reached.Limit == store.LimitCost {
		r.waitForCost(k, r.varied(wait))
		return
	}
	if poll := r.polls.foundNothing(k); wait == 0 || wait > poll {
		wait = poll
	}
	if r.batch.Reached.Limit == store.LimitGroupEvery {
		k.later = time.Now().Add(min(wait, groupSearchPause*r.claimTook))
	}
	r.publishLimit(k, wait)
	r.retryIn(wait)
}

// waitForCost postpones all charged kinds to the same time, so that they keep their order.
func (r *round) waitForCost(k *kind, wait time.Duration) {
	if debt := r.batch.Reached.For; debt > longDebt+k.cost.Every && time.Until(k.reached.fromStore().Until) < longDebt/2 {
		r.cfg.Logger.Warn("reported costs delay the next task", "for", debt.Round(time.Second), "hint", "if a report was wrong, retry a waiting task")
	}
	r.costLater = time.Now().Add(wait)
	r.retryIn(wait)
	for _, other := range r.kinds {
		if other.charged() {
			r.publishLimit(other, wait)
		}
	}
}

// nextClaim returns the time before which a claim of a kind is useless.
func (s *scheduler) nextClaim(k *kind) time.Time {
	if k.charged() {
		return later(k.later, s.costLater)
	}
	return k.later
}
