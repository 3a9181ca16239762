package tasks

import (
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

const (
	// costBatch is how much of a cost's future one claim can use, in microseconds. It keeps the number of claims low.
	costBatch = claimAhead / 10
	// maxRefund is how many microseconds of refunds, besides one charge, tasks can use in a burst.
	maxRefund = 4 * claimAhead
	// maxCostWait is how soon a worker notices that a report or an operator has moved the next start forward.
	maxCostWait = 500 * time.Millisecond
)

// costLimit lets tasks start once earlier ones have been paid for. They start at once, so that none waits in a slot,
// and so that as few starts as possible precede a report.
type costLimit struct {
	*sharedLimits
	row       *rateLock
	charge    int64
	perSecond float64
	latest    *state.Charge // the types of a claim share it
	paid      int64         // the time from which this claim is charged
}

func (l *costLimit) lock(t *claimTx) {
	type key struct{ cost string }
	l.row.queue(t)
	l.latest = sharedIn(t, key{l.row.name}, func() *state.Charge {
		latest := &state.Charge{}
		t.afterLocks(func() error { return l.o.Costs.QueueCharge(t.Tx, l.row.name, latest) })
		return latest
	})
}

func (l *costLimit) narrow(t *claimTx, a *allowance) error {
	err := l.row.checkWithin(t, store.MaxCostDebt.Microseconds()+claimAhead)
	if err == nil && l.latest.Below(l.perSecond) {
		l.row.next, *l.latest, err = l.o.Costs.Raise(t.Tx, l.row.name, l.perSecond)
	}
	if err != nil {
		return err
	}
	now := l.row.now
	l.paid = l.usableFrom()
	if l.paid > now {
		l.waited.set(l.row.name, now)
		debt := time.Duration(l.paid-now) * time.Microsecond
		a.limit(0, store.TakeWait{Reason: store.WaitCost, For: min(debt, maxCostWait), Debt: debt})
		return nil
	}
	a.limit(int(1+(now+costBatch-l.paid)/l.charge), store.TakeWait{Reason: store.WaitCost})
	return nil
}

// usableFrom decides how much of a time in the past tasks can still use. If this process has just waited, refunds have caused
// it. Otherwise a little is due to a late claim, and more means that the cost was idle, which must not allow a burst.
func (l *costLimit) usableFrom() int64 {
	switch now, next := l.row.now, l.row.next; {
	case next > 0 && now-l.waited.get(l.row.name) < claimAhead:
		return max(next, now-maxRefund-l.charge)
	case next < now-claimAhead-l.charge:
		return now
	default:
		return next
	}
}

func (l *costLimit) reserve(t *claimTx, claims []*claim, _ []int64) error {
	charge := state.Charge{PerSecond: l.perSecond, Until: l.paid + int64(len(claims))*l.charge}
	previous := *l.latest
	*l.latest = charge
	l.row.advance(t, charge.Until)
	return l.o.Costs.ReplaceCharge(t.Tx, l.row.name, previous, charge)
}
