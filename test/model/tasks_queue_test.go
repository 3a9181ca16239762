package model

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// queueCounts shows which functions of the workers' queues some walks have used.
type queueCounts struct {
	walks      int
	prefetched int // claims beyond concurrency
	refused    int // claims that ended before a task that must not wait for a slot
	reserved   int // starts after the first of a claim
	mixed      int // claims with tasks of several types
	released   int
	debtsEnded int
	stopped    int                      // releases after a request to stop
	spaced     map[limitSet]int         // handlers that started less than one and a half intervals after another
	reached    map[store.WaitReason]int // claims that a limit has left empty
}

func (m *taskModel) claimsOf(in *instance) []*taskRow {
	return m.rowsWhere(func(r *taskRow) bool { return r.claim != nil && r.claim.owner == in })
}

// checkQueue checks the waiting tasks of an idle worker. elapsed is by the virtual clock.
func (m *taskModel) checkQueue(in *instance, elapsed time.Duration) {
	free := m.concurrency - int(in.running.Load())
	for _, r := range m.claimsOf(in) {
		switch t, waited := r.claim.task, elapsed-r.claim.madeAt; {
		case r.claim.started:
		case t.Again, t.Attempts >= m.maxAttempts, m.hasRate(t.Type), m.limits(t.Type), m.groupLimitOf(t.Type) > 0:
			if free--; free < 0 {
				m.violate("T2: %v waits for a slot, in attempt %d with Again=%t", r, t.Attempts, t.Again)
			}
		case waited > time.Second+time.Millisecond:
			m.violate("T2: %v has waited %v for a slot", r, waited)
		}
	}
}

// expireAbandoned lets the claims of crashed workers expire.
func (m *taskModel) expireAbandoned() {
	by := rowstore.OutboxTasks.StuckAfter
	for _, r := range m.rowsWhere(func(r *taskRow) bool { return r.claim != nil && r.claim.owner != nil && r.claim.owner.dead.Load() }) {
		m.logf("expire %v", r)
		m.must(m.db.ageClaim(r.row, by))
		r.claim.expires = r.claim.expires.plus(-by)
	}
}

// sinceLastShift makes a store forget the unused starts that it has in memory, whose times a shift cannot move.
// It keeps them for each value of store.Rate, so each shift lengthens the intervals by a nanosecond.
func (m *taskModel) sinceLastShift(rates []store.Rate) []store.Rate {
	rates = slices.Clone(rates)
	for i := range rates {
		rates[i].Every += time.Duration(m.shifts)
	}
	return rates
}

// ratedStart is the start that a claim has reserved for a task.
type ratedStart struct {
	task  *store.Task
	at    time.Time
	claim span
}

// checkRates checks that starts are at least an interval apart, where the instance's rate has not stretched them. A store converts
// them from the database's clock, with an error that is the same for a whole claim, and less than its duration.
func (m *taskModel) checkRates(rates []store.Rate, claimed []*store.Task, at span) {
	for i, t := range claimed {
		start := ratedStart{t, t.Start.Add(m.rateShift), at}
		if i > 0 && len(rates) > 0 {
			m.counts.reserved++
		}
		for _, rate := range rates {
			for _, other := range m.starts[rate.Name] {
				var margin time.Duration
				if other.claim != at {
					margin = at.to.Sub(at.from) + other.claim.to.Sub(other.claim.from)
				}
				margin += max(m.planned[t].stretch, m.planned[other.task].stretch)
				if gap := start.at.Sub(other.at).Abs(); gap+margin < rate.Every {
					m.violate("T6: the tasks %s and %s start %v apart under the rate %q", shortID(other.task.ID), shortID(t.ID), gap, rate.Name)
				}
			}
			m.starts[rate.Name] = append(m.starts[rate.Name], start)
		}
	}
}

// returnRates exempts a claim from the rates if it has started no handler.
func (m *taskModel) returnRates(t *store.Task, o store.Outcome) {
	for name, starts := range m.starts {
		m.starts[name] = slices.DeleteFunc(starts, func(s ratedStart) bool { return s.task == t && o.Unstarted })
	}
}
