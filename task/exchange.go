package task

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// maxOfferWait is how long a success waits for a scheduler that is busy with another claim.
	maxOfferWait = 20 * time.Millisecond
	// maxGather limits how long successes wait for the tasks of the last claim.
	maxGather = 5 * time.Millisecond
	// idleRecheck is how long a type without tasks lets the types with successes go first.
	idleRecheck = 10 * time.Millisecond
)

// offer is a success that the scheduler can have recorded with its next claim; see store.TaskExchanger.
type offer struct {
	store.TaskSuccess
	job      *job
	decided  atomic.Bool // the scheduler has accepted it, or its task has withdrawn it
	answered chan struct{}
}

// cohort is the tasks that were started together.
type cohort struct {
	running  int
	expected time.Time // until when their successes are awaited
}

// offerSuccess reports whether a claim has recorded an outcome. The task's goroutine calls it.
func (s *scheduler) offerSuccess(j *job, outcome store.Outcome) bool {
	o := &offer{TaskSuccess: store.TaskSuccess{Task: j.Task, Outcome: outcome}, job: j, answered: make(chan struct{})}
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

// gather waits for the tasks of the last claim, for at most as long as that claim took. Short tasks
// would otherwise split into groups that take turns, and each group would need a transaction.
func (s *scheduler) gather() {
	if len(s.offers) == 0 || s.latest.running == 0 || !time.Now().Before(s.latest.expected) {
		return
	}
	limit := time.NewTimer(time.Until(s.latest.expected))
	defer limit.Stop()
	for s.latest.running > 0 {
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
	return time.Since(k.idleAt) < idleRecheck &&
		slices.ContainsFunc(s.offers, func(o *offer) bool { return o.job.Priority == k.Priority && o.job.idleAt.IsZero() })
}
