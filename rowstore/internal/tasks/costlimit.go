package tasks

import (
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// costBatch is how much of a cost's future one claim can use, in microseconds. It keeps the number of claims low.
	costBatch = claimAhead / 10
	// maxCostWait is how soon a worker notices that a report or an operator has moved the next start forward.
	maxCostWait = 500 * time.Millisecond
)

// costLimit lets tasks start once earlier ones have been paid for. They start at once, so that none waits in a slot,
// and so that as few starts as possible precede a report.
type costLimit struct {
	row    rateLock
	charge int64
	paid   int64 // the time from which this claim is charged
}

func (l *costLimit) lock(t *claimTx) error { return l.row.queue(t.Tx) }

func (l *costLimit) narrow(t *claimTx, a *allowance) error {
	if err := l.row.checkWithin(t.Tx, store.MaxCostDebt.Microseconds()+claimAhead); err != nil {
		return err
	}
	// A refund or a late claim leaves a time in the past, which is still usable. An older one means that the cost was idle.
	now := l.row.now
	if l.paid = l.row.next; l.paid < now-claimAhead-l.charge {
		l.paid = now
	}
	if l.paid > now {
		a.tasks, a.reached = 0, store.ReachedLimit{Limit: store.LimitCost}
		a.wait = min(time.Duration(l.paid-now)*time.Microsecond, maxCostWait)
		return nil
	}
	a.tasks = min(a.tasks, int(1+(now+costBatch-l.paid)/l.charge))
	return nil
}

func (l *costLimit) reserve(t *claimTx, claims []*claim, _ []int64) error {
	return l.row.write(t.Tx, l.paid+int64(len(claims))*l.charge)
}
