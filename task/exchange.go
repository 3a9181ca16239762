package task

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// maxOfferWait is how long an outcome waits for a scheduler that is stuck in another claim.
	maxOfferWait = 100 * time.Millisecond
	// maxGather limits how long outcomes wait for the other tasks of their cohorts.
	maxGather = 5 * time.Millisecond
)

// offers are ordinary outcomes that wait to be recorded by the next claim; see scheduler.isOrdinary.
//
// A slot whose task has ended needs two writes, one for the outcome and one for the next claim. Sharing a transaction
// halves the time for which the slot is idle. The scheduler takes all offers when it plans a claim, and answers them after it.
// Those that the claim has not recorded, for example because their rows are locked, go through Tasks.End like any other outcome.
//
// Until the scheduler takes them, the mutex of the startQueue guards the fields.
type offers struct {
	jobs     []*job
	outcomes []*store.TaskOutcome // one for each job
	made     time.Time            // of the first
	expiry   *time.Timer          // answers them after maxOfferWait, unless the scheduler has taken them
	answered chan struct{}        // closed once each job is unclaimed or recording
}

// offer needs the lock.
func (q *startQueue) offer(j *job, outcome store.Outcome) *offers {
	if q.offers == nil {
		o := &offers{made: time.Now(), answered: make(chan struct{})}
		o.expiry = time.AfterFunc(maxOfferWait, func() {
			q.change(func() {
				if q.offers == o {
					q.answer(q.takeOffers())
				}
			})
		})
		q.offers = o
	}
	j.outcome = store.TaskOutcome{Task: j.Task, Outcome: outcome}
	q.offers.jobs, q.offers.outcomes = append(q.offers.jobs, j), append(q.offers.outcomes, &j.outcome)
	q.slots.move(j, offered)
	signal(q.changed)
	return q.offers
}

// takeOffers needs the lock. It returns nil if there are none, and otherwise the caller must answer them.
func (q *startQueue) takeOffers() *offers {
	o := q.offers
	if q.offers = nil; o != nil {
		o.expiry.Stop()
	}
	return o
}

// answer needs the lock. It reports whether all outcomes were recorded. o can be nil.
func (q *startQueue) answer(o *offers) (recorded bool) {
	if o == nil {
		return true
	}
	recorded = true
	for _, j := range o.jobs {
		if j.outcome.Recorded {
			q.settle(j, unclaimed)
		} else {
			recorded = false
			q.slots.move(j, recording)
		}
	}
	close(o.answered)
	return recorded
}

// gatherUntil returns how long the offers should wait for the other tasks of their cohorts, which is at most as long as a claim
// takes. Tasks of similar length would otherwise split into groups, and each group would wait for the claims of the others.
func (q *startQueue) gatherUntil(claimTook time.Duration) time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.offers == nil || !slices.ContainsFunc(q.offers.jobs, func(j *job) bool { return j.cohort.running > 0 }) {
		return time.Time{}
	}
	return q.offers.made.Add(min(claimTook, maxGather))
}
