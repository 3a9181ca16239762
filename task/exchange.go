package task

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// maxOfferWait is how long a success waits for a scheduler that is stuck in another claim.
	maxOfferWait = 100 * time.Millisecond
	// maxGather limits how long successes wait for the other tasks of their cohorts.
	maxGather = 5 * time.Millisecond
	// A type without tasks lets the types with successes go first for as long as idleClaims claims
	// take, but at most for maxIdle.
	idleClaims, maxIdle = 20, 250 * time.Millisecond
)

// offer is a success that the scheduler can have recorded with its next claim; see store.TaskExchanger.
type offer struct {
	store.TaskSuccess
	job      *job
	made     time.Time
	decided  atomic.Bool // the scheduler has accepted it, or its task has withdrawn it
	answered chan struct{}
}

// cohort is the tasks that were started together.
type cohort struct{ running int }

// offerSuccess reports whether a claim has recorded an outcome. The task's goroutine calls it.
func (s *scheduler) offerSuccess(j *job, outcome store.Outcome) bool {
	o := &offer{TaskSuccess: store.TaskSuccess{Task: j.Task, Outcome: outcome}, job: j, made: time.Now(), answered: make(chan struct{})}
	s.events <- jobEvent{job: j, offer: o}
	patience := time.NewTimer(maxOfferWait)
	defer patience.Stop()
	select {
	case <-o.answered:
	case <-patience.C:
		if !o.decided.Swap(true) {
			return false
		}
		<-o.answered
	}
	return o.Recorded
}

// accept counts the slot of a success as free, until answerOffers.
func (s *scheduler) accept(o *offer) bool {
	if o.decided.Swap(true) {
		return false
	}
	s.busy--
	o.job.busy--
	s.offers, s.batch.Successes = append(s.offers, o), append(s.batch.Successes, &o.TaskSuccess)
	return true
}

// gather lets successes wait for the other tasks of their cohorts, for at most as long as a claim takes.
// Tasks of similar length would otherwise split into groups, and each would wait for the claims of the others.
func (s *scheduler) gather() {
	if len(s.offers) == 0 {
		return
	}
	limit := time.NewTimer(min(s.claimTook, maxGather) - time.Since(s.offers[0].made))
	defer limit.Stop()
	for slices.ContainsFunc(s.offers, func(o *offer) bool { return o.job.cohort.running > 0 }) {
		select {
		case e := <-s.events:
			s.apply(e)
		case <-limit.C:
			return
		}
	}
}

// answerOffers reports whether all were recorded. The others occupy their slots again, and call End.
func (s *scheduler) answerOffers() (recorded bool) {
	recorded = true
	for _, o := range s.offers {
		if o.job.exchanged = o.Recorded; !o.Recorded {
			recorded = false
			s.busy++
			o.job.busy++
		}
		close(o.answered)
	}
	s.offers, s.batch.Successes = nil, nil
	return recorded
}

// givesWay reports whether the claim of a kind would probably record the successes without claiming
// anything, whereas that of another kind with the same priority would do both.
func (s *scheduler) givesWay(k *kind) bool {
	return time.Since(k.idleAt) < min(idleClaims*s.claimTook, maxIdle) &&
		slices.ContainsFunc(s.offers, func(o *offer) bool { return o.job.Priority == k.Priority && o.job.idleAt.IsZero() })
}
