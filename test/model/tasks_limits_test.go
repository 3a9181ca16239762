package model

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// providerLimits are the limits that workers share besides their rates. Zero values mean none.
type providerLimits struct {
	workerSlots, lowSlots int
	groupEvery            time.Duration
	// The rate of the cost is one per second, so that amounts are durations.
	highCharge, lowCharge time.Duration
}

// newProviderLimits leaves every other block of six seeds without limits. In the others, each seed has at least one.
func newProviderLimits(s taskSetup, seed uint64) (l providerLimits) {
	if (seed-1)/6%2 == 0 {
		return l
	}
	r := rand.New(rand.NewPCG(seed, 1))
	has := func(limit uint64) bool { return seed%3 == limit || r.IntN(3) == 0 }
	if has(1) {
		l.workerSlots, l.lowSlots = 1+r.IntN(3), r.IntN(2)
		if r.IntN(4) == 0 {
			l.workerSlots, l.lowSlots = 0, 1
		}
	}
	if has(2) {
		l.groupEvery = s.scaled(25 * time.Second)
	}
	if has(0) {
		l.highCharge = s.scaled(6 * time.Second)
		l.lowCharge = oneOf(r, 0, l.highCharge/2, l.highCharge)
	}
	return l
}

func (l providerLimits) configure(c *task.Config, high, low *task.Type) {
	c.SharedConcurrency, low.SharedConcurrency = l.workerSlots, l.lowSlots
	if l.groupEvery > 0 {
		high.GroupRate = 1 / l.groupEvery.Seconds()
		low.GroupRate = high.GroupRate
	}
	if l.highCharge > 0 {
		c.Cost, low.CostEstimate = task.Cost{Rate: 1, Estimate: l.highCharge.Seconds()}, new(l.lowCharge.Seconds())
	}
}

func (l providerLimits) chargeOf(taskType string) time.Duration {
	if taskType == lowType {
		return l.lowCharge
	}
	return l.highCharge
}

func (l providerLimits) hasSharedSlots(taskType string) bool {
	return l.workerSlots > 0 || l.lowSlots > 0 && taskType == lowType
}

func (l providerLimits) limits(taskType string) bool {
	return l.hasSharedSlots(taskType) || l.groupEvery > 0 || l.chargeOf(taskType) > 0
}

// leavesSlot reports whether a task of a type can join some others.
func (l providerLimits) leavesSlot(taskType string, others []*taskRow) bool {
	low := slices.DeleteFunc(slices.Clone(others), func(r *taskRow) bool { return r.Type != lowType })
	return (l.workerSlots == 0 || len(others) < l.workerSlots) && (l.lowSlots == 0 || taskType != lowType || len(low) < l.lowSlots)
}

// limitState is what the limits have admitted.
type limitState struct {
	groupStarts []groupStart
	handlers    int  // that have returned
	paid        span // contains the time until which the cost is used
}

type groupStart struct {
	task     *store.Task
	at       span
	released bool // its start may have been returned
}

func (m *taskModel) startsIn(taskType, group string) []groupStart {
	return slices.DeleteFunc(slices.Clone(m.groupStarts), func(s groupStart) bool { return s.task.Type != taskType || s.task.Group != group })
}

// ratesAllow reports whether the cost and the rate of its group certainly allow a task.
func (m *taskModel) ratesAllow(r *taskRow, at span) bool {
	waits := slices.ContainsFunc(m.startsIn(r.Type, r.Group), func(s groupStart) bool { return !s.at.to.Add(m.groupEvery).Before(at.from) })
	return !waits && (m.chargeOf(r.Type) == 0 || m.paid.to.Before(at.from))
}

// checkGroupRate checks that a group is claimed only once its start is due. A late start can shorten one interval by 30 ms.
func (m *taskModel) checkGroupRate(t *store.Task, at span) {
	if m.groupEvery == 0 || t.Group == "" {
		return
	}
	for _, s := range m.startsIn(t.Type, t.Group) {
		if early := s.at.from.Add(m.groupEvery - 30*time.Millisecond).Sub(at.to); early > 0 && !s.released && !t.Again {
			m.violate("T6: task %s was claimed %v before its group's next start", shortID(t.ID), early)
		}
	}
	m.groupStarts = append(m.groupStarts, groupStart{task: t, at: span{at.from, t.Start.Add(m.elapsed + at.to.Sub(at.from))}})
}

// checkCost checks that earlier starts and reports are paid for. Unused time counts for four seconds and one charge, and
// a claim can use a tenth of a second ahead.
func (m *taskModel) checkCost(taskType string, tasks int, at span) {
	charge := m.chargeOf(taskType)
	if charge == 0 {
		return
	}
	m.paid = span{latest(m.paid.from, at.from.Add(-4*time.Second-charge)), at.to}
	if last := m.paid.plus(time.Duration(tasks-1) * charge); m.paid.from.After(at.to) || last.from.After(at.to.Add(100*time.Millisecond)) {
		m.violate("T6: %d tasks were claimed, although the cost is used for another %v", tasks, m.paid.from.Sub(at.to))
	}
	m.paid = m.paid.plus(time.Duration(tasks) * charge)
}

// mayEndDebt follows an operator's retry.
func (m *taskModel) mayEndDebt(r *taskRow, at span) {
	if m.chargeOf(r.Type) > 0 && m.paid.to.Sub(at.from) > 5*time.Second {
		m.paid.from = time.Time{}
	}
}

// endLimits applies an outcome. A deferral without a report costs nothing.
func (m *taskModel) endLimits(in *instance, t *store.Task, o store.Outcome) {
	for i, s := range m.groupStarts {
		m.groupStarts[i].released = s.released || s.task == t && o.Unstarted
	}
	if _, reported := in.reported[t]; !reported && (o.Deferred || o.Unstarted) {
		in.unadjusted -= m.chargeOf(t.Type)
	}
}

// report makes most handlers report their cost.
func (in *instance) report(ctx context.Context, t *store.Task) {
	m := in.walk.taskModel
	factor := []float64{4, -1, 0.5, 0}[m.handlers%4]
	m.handlers++
	if m.highCharge == 0 || factor < 0 {
		return
	}
	cost := time.Duration(factor * float64(m.highCharge))
	m.must(task.ReportCost(ctx, cost.Seconds()))
	if in.reported[t] = true; m.chargeOf(t.Type) > 0 {
		in.unadjusted += cost - m.chargeOf(t.Type)
	}
}

func (in *instance) AdjustCost(_ context.Context, name string, by time.Duration) error {
	return in.call(func() error {
		m := in.walk.taskModel
		m.logf("adjust the cost by %v", by)
		at := m.timed(func() { m.must(in.queue.AdjustCost(m.db.ctx, name, by)) })
		if by > 0 && !m.paid.from.IsZero() { // a retry can have deleted the row
			m.paid.from = latest(m.paid.from, at.from)
		}
		if by > 0 {
			m.paid.to = latest(m.paid.to, at.to)
		}
		if m.paid.to = m.paid.to.Add(by); !m.paid.from.IsZero() {
			m.paid.from = m.paid.from.Add(by)
		}
		in.unadjusted -= by
		return nil
	})
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
