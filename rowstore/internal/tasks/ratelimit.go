package tasks

import (
	"context"
	"time"
)

// rateLimit spaces the starts of a type under its own rate, if its worker has one too.
type rateLimit struct {
	rate   *sharedRate
	row    rateLock
	owners []string // see sharedRate
}

func (l *rateLimit) lock(t *claimTx) error { return l.row.queue(t.Tx) }

func (l *rateLimit) check(t *claimTx) error { return l.row.checkWithin(t.Tx, claimAhead+l.rate.every) }

func (l *rateLimit) narrow(t *claimTx, a *allowance) error {
	err := l.check(t)
	a.calendar.typeNext = max(a.calendar.typeNext, l.row.next)
	a.calendar.typeEvery = max(a.calendar.typeEvery, l.rate.every)
	return err
}

func (l *rateLimit) reserve(t *claimTx, claims []*claim, starts []int64) error {
	p := period{to: l.row.next}
	for i, c := range claims {
		p = period{p.to, starts[i] + l.rate.every}
		l.give(c, p)
	}
	return l.advance(t, p.to)
}

func (l *rateLimit) give(c *claim, p period) {
	c.reserved = append(c.reserved, func(ctx context.Context) { l.rate.release(ctx, p) })
}

// advance writes the next start, unless the tasks have only filled gaps.
func (l *rateLimit) advance(t *claimTx, next int64) (err error) {
	if next == l.row.next {
		next = 0
	} else {
		err = l.row.write(t.Tx, next)
	}
	t.onCommit(func() {
		l.rate.reserved(l.owners, next)
		l.rate.keep(l.row.now)
	})
	return err
}

// firstRate is the rate in whose calendar the starts are placed. Other types can share it.
type firstRate struct {
	rateLimit
	calendar *calendar
}

func (l *firstRate) narrow(t *claimTx, a *allowance) error {
	err := l.check(t)
	a.calendar.now, a.calendar.next, a.calendar.every = l.row.now, l.row.next, l.rate.every
	a.gaps, a.readAt = l.rate, l.row.readAt
	return err
}

func (l *firstRate) reserve(t *claimTx, claims []*claim, starts []int64) error {
	for i, c := range claims {
		l.give(c, l.calendar.take(starts[i]))
	}
	return l.advance(t, l.calendar.next)
}

// workerPace places no start before the worker's own rate allows it, or further ahead than the worker wants to claim.
// It follows the rates in the list of limits, and stores nothing.
type workerPace struct {
	from  time.Time
	ahead time.Duration
}

func (*workerPace) lock(*claimTx) error                       { return nil }
func (*workerPace) reserve(*claimTx, []*claim, []int64) error { return nil }

func (l *workerPace) narrow(_ *claimTx, a *allowance) error {
	c := &a.calendar
	c.typeNext = max(c.typeNext, c.now+l.from.Sub(a.readAt).Microseconds())
	c.ahead = min(l.ahead.Microseconds(), claimAhead)
	return nil
}
