package model

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// These are the tolerances of the documentation.
const (
	// catchUp is by how much a start can shorten an interval.
	catchUp = 30 * time.Millisecond
	// stopNotice is how long before a start a request to stop must commit to prevent it.
	stopNotice = 200 * time.Millisecond
	// claimHorizon is how long before its start under a rate a task can be claimed.
	claimHorizon = time.Second
)

// timedStart is a task as a provider sees it: by the call of its handler, in whichever instance.
// Its times are by the virtual clock.
type timedStart struct {
	task     *store.Task
	instance *instance
	order    int // of its claim
	at       time.Duration

	// blur is how far the database's clock has been ahead of the virtual one at the end of the claim; see onRateClock.
	// The task can start earlier than the database has planned by that much.
	blur time.Duration
	// stretch is how long after its start under a shared rate the task waits for the instance's rate, because
	// other tasks of its claim precede it.
	stretch time.Duration
}

// planStarts checks that a claim has followed the worker's pace and horizon. at is by the clock of the rates.
func (m *taskModel) planStarts(in *instance, ahead time.Duration, p store.TypeParams, claimed []*store.Task, at span) {
	in.horizon = max(in.horizon, ahead) // a claim can fill a gap that an earlier one has left
	var shared time.Duration
	for _, rate := range p.Rates {
		shared = max(shared, rate.Every)
	}
	for i, t := range claimed {
		paced := time.Duration(i) * p.Pace.Every
		s := &timedStart{task: t, instance: in, order: len(m.planned), blur: at.to.Sub(m.virtualNow()), stretch: max(0, paced-time.Duration(i)*shared)}
		m.planned[t] = s
		switch start := t.Start.Add(m.rateShift); {
		case start.Before(at.from.Add(p.Pace.After + paced)):
			m.violate("T6: task %s is to start %v after its claim, before its turn under the pace %+v", shortID(t.ID), start.Sub(at.from), p.Pace)
		case len(p.Rates) > 0 && start.After(at.to.Add(min(in.horizon, claimHorizon)+s.stretch)):
			m.violate("T6: task %s is to start %v after its claim, beyond the horizon of %v", shortID(t.ID), start.Sub(at.to), in.horizon)
		case len(p.Rates) > 0 && paced >= in.claimWindow(), p.Pace.Every > shared && len(p.Rates) > 0 && paced >= 50*time.Millisecond:
			m.violate("T6: the instance's rate delays task %s by %v within its claim", shortID(t.ID), paced)
		}
	}
}

// claimWindow returns for how long a period a claim can take tasks under an instance's rate beside a shared one.
func (in *instance) claimWindow() time.Duration {
	window := 200 * time.Millisecond
	if in.walk.sharedRate || in.walk.lowEvery() < in.walk.instanceEvery { // otherwise that rate stretches no claim
		window = 50 * time.Millisecond
	}
	return min(max(window, 4*in.slowestClaim), 500*time.Millisecond)
}

// checkStart compares the call of a handler with the earlier ones, under each limit that concerns time.
func (m *taskModel) checkStart(t *store.Task) {
	s := m.planned[t]
	s.at = m.elapsed
	for _, earlier := range m.calls {
		sameType := earlier.task.Type == t.Type
		if earlier.instance == s.instance {
			m.checkGap(byInstanceRate, earlier, s, m.instanceEvery, 0)
		}
		if m.runsAlone(t) || m.runsAlone(earlier.task) {
			continue
		}
		blur, stretch := earlier.blur+s.blur, max(earlier.stretch, s.stretch) // a stretched task can fall behind the next
		m.checkGap(byWorkerRate, earlier, s, m.workerEvery(), blur+stretch)
		if sameType && t.Type == lowType {
			m.checkGap(byTypeRate, earlier, s, m.lowEvery(), blur+stretch)
		}
		// A recovered task does not wait for its group, but delays the tasks that are claimed after it.
		if recovered := t.Again && s.order > earlier.order || earlier.task.Again && earlier.order > s.order; sameType && t.Group != "" && t.Group == earlier.task.Group && !recovered {
			m.checkGap(byGroupRate, earlier, s, m.groupEvery, blur)
		}
	}
	m.checkCharges(s)
	m.calls = append(m.calls, s)
}

// runsAlone reports whether an attempt waits for the worker's other tasks, whatever start it has reserved.
func (m *taskModel) runsAlone(t *store.Task) bool { return t.Again && t.Attempts > m.maxAttempts }

func (m *taskModel) checkGap(limit limitSet, earlier, s *timedStart, every, margin time.Duration) {
	if !m.limitSet.has(limit) {
		return
	}
	gap := s.at - earlier.at
	if gap+catchUp+margin < every {
		m.violate("T6: the handlers of %s and %s started %v apart, although %v requires %v (margin: %v)",
			shortID(earlier.task.ID), shortID(s.task.ID), gap, limit, every, margin)
	}
	if gap < every+every/2 {
		m.counts.spaced[limit]++
	}
}

// refund is an adjustment that has lowered the debt of the cost.
type refund struct{ at, amount time.Duration }

// checkCharges checks that the estimates of the handlers since any earlier start fit into the time since then. To that time,
// it adds the refunds, what checkCost allows a claim, and how long a task can wait for a rate after its claim.
func (m *taskModel) checkCharges(s *timedStart) {
	if m.chargeOf(s.task.Type) == 0 || m.runsAlone(s.task) {
		return
	}
	var waits time.Duration
	if m.hasRate(lowType) {
		waits = claimHorizon + s.instance.claimWindow()
	}
	charges, blur := m.chargeOf(s.task.Type)-m.highCharge, s.blur // the last claim's task is not paid for yet
	for _, first := range slices.Backward(m.calls) {
		if m.runsAlone(first.task) {
			continue
		}
		charges, blur = charges+m.chargeOf(first.task.Type), max(blur, first.blur)
		paid := s.at - first.at + waits + costCredit + m.highCharge + costBatch + blur
		for _, r := range m.refunds {
			if r.at >= first.at-waits {
				paid += r.amount
			}
		}
		if charges > paid {
			m.violate("T6: the handlers from %s to %s started within %v, although their estimates use the cost for %v",
				shortID(first.task.ID), shortID(s.task.ID), s.at-first.at, charges)
		}
	}
}
