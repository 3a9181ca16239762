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

func newProviderLimits(s taskSetup, r *rand.Rand) (l providerLimits) {
	if s.limitSet.has(byWorkerSlots) {
		l.workerSlots = 1 + r.IntN(3)
	}
	if s.limitSet.has(byTypeSlots) {
		l.lowSlots = 1
	}
	if s.limitSet.has(byGroupRate) {
		l.groupEvery = s.scaled(25 * time.Second)
	}
	if s.limitSet.has(byCost) {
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

// A claim can use costCredit of a cost's past besides one charge, and costBatch of its future.
const costCredit, costBatch = 4 * time.Second, 100 * time.Millisecond

// limitState is what the limits have admitted. Its times are by the clock of the rates.
type limitState struct {
	groupStarts  []groupStart
	handlers     int       // that have returned
	paid         span      // contains the time until which the cost is used
	charged      time.Time // that time after the last claim; any further debt comes from reports
	chargedTypes []string  // of all claims
	refunds      []refund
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
		if early := s.at.from.Add(m.groupEvery - catchUp).Sub(at.to); early > 0 && !s.released && !t.Again {
			m.violate("T6: task %s was claimed %v before its group's next start", shortID(t.ID), early)
		}
	}
	m.groupStarts = append(m.groupStarts, groupStart{task: t, at: span{at.from, t.Start.Add(m.rateShift + at.to.Sub(at.from))}})
}

// checkCost checks that earlier starts and reports are paid for.
func (m *taskModel) checkCost(taskType string, tasks int, at span) {
	charge := m.chargeOf(taskType)
	if charge == 0 {
		return
	}
	m.paid = span{latest(m.paid.from, at.from.Add(-costCredit-charge)), at.to}
	if last := m.paid.plus(time.Duration(tasks-1) * charge); m.paid.from.After(at.to) || last.from.After(at.to.Add(costBatch)) {
		m.violate("T6: %d tasks were claimed, although the cost is used for another %v", tasks, m.paid.from.Sub(at.to))
	}
	m.paid = m.paid.plus(time.Duration(tasks) * charge)
	m.charged, m.chargedTypes = m.costUsedUntil(), append(m.chargedTypes, taskType)
}

// costUsedUntil reads the stored time of the cost, which is zero if there is none.
func (m *taskModel) costUsedUntil() time.Time {
	if m.highCharge == 0 {
		return time.Time{}
	}
	until, err := m.db.costUsedUntil()
	if m.must(err); until.IsZero() {
		return until
	}
	return until.Add(m.rateShift)
}

// mayEndDebt checks an operator's retry, before which the cost was used until some time. Only the retry of a waiting task
// ends a debt, and only the part that reports have caused.
func (m *taskModel) mayEndDebt(r *taskRow, before time.Time, at span) {
	may := r.status == pendingTask && m.chargeOf(r.Type) > 0 && before.Sub(m.charged) > store.MinCostDebt && before.Sub(at.from) > store.MinCostDebt
	switch after := m.costUsedUntil(); {
	case after.Equal(before):
		if may && before.Sub(at.to) > store.MinCostDebt && slices.Contains(m.chargedTypes, r.Type) {
			m.violate("T6: the retry of %v has left a debt of %v from reports", r, before.Sub(m.charged))
		}
	case !may:
		m.violate("T6: the retry of %v has ended a debt of %v, of which reports caused %v", r, before.Sub(at.from), before.Sub(m.charged))
	case !after.Equal(m.charged) && (!after.IsZero() || m.charged.After(at.to)):
		m.violate("T6: after the retry of %v, the cost is used for %v, but the estimates need %v", r, after.Sub(at.from), m.charged.Sub(at.from))
	default:
		m.paid = span{m.charged, m.charged}
		m.counts.debtsEnded++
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
		_, at := m.onRateClock(func() { m.must(in.queue.AdjustCost(m.db.ctx, name, by)) })
		if by > 0 {
			m.paid = span{latest(m.paid.from, at.from), latest(m.paid.to, at.to)}
		} else {
			m.refunds = append(m.refunds, refund{m.elapsed, -by})
		}
		m.paid = m.paid.plus(by)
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
