package tasks

import (
	"context"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// startLimit is a limit that spaces the starts of tasks.
type startLimit interface {
	limit
	// nextStart returns the earliest further start, by the clock of the calendar, and the reason to report if it delays a task.
	nextStart(a *allowance) (int64, store.TakeWait)
}

// rateLimit spaces the starts of a type under its own rate, if its worker has one too.
type rateLimit struct {
	rate   *sharedRate
	row    *rateLock
	owners []string // see sharedRate
}

func (l *rateLimit) lock(t *claimTx) { l.row.queue(t) }

func (l *rateLimit) check(t *claimTx) error { return l.row.checkWithin(t, claimAhead+l.rate.every) }

func (l *rateLimit) narrow(t *claimTx, a *allowance) error {
	err := l.check(t)
	a.calendar.typeNext = max(a.calendar.typeNext, l.row.next)
	a.calendar.typeEvery = max(a.calendar.typeEvery, l.rate.every)
	return err
}

func (l *rateLimit) nextStart(*allowance) (int64, store.TakeWait) {
	taskType := l.owners[0]
	return l.row.next, store.TakeWait{Reason: store.WaitRate, OfType: taskType != "" && l.row.name == taskType}
}

func (l *rateLimit) reserve(t *claimTx, claims []*claim, starts []int64) error {
	p := period{to: l.row.next}
	for i, c := range claims {
		p = period{p.to, starts[i] + l.rate.every}
		l.give(c, p)
	}
	l.advance(t, p.to)
	return nil
}

func (l *rateLimit) give(c *claim, p period) {
	c.reserved = append(c.reserved, func(ctx context.Context) { l.rate.release(ctx, p) })
}

// advance writes the next start, unless the tasks have only filled gaps.
func (l *rateLimit) advance(t *claimTx, next int64) {
	if next == l.row.next {
		next = 0
	} else {
		l.row.advance(t, next)
	}
	t.onCommit(func() {
		l.rate.reserved(l.owners, next)
		l.rate.keep(l.row.now)
	})
}

// firstRate is the rate in whose calendar the starts are placed. Other types can share it.
type firstRate struct {
	rateLimit
	calendar *calendar
}

// borrowedGaps has the unused periods of a rate during a transaction, in which one type after another fills them.
type borrowedGaps struct {
	unused periods
	owners []string
}

// gaps borrows the unused periods until the commit. After an error, they are lost instead.
func (l *firstRate) gaps(t *claimTx) *borrowedGaps {
	return sharedIn(t, l.rate, func() *borrowedGaps {
		gaps := &borrowedGaps{}
		gaps.unused, gaps.owners = l.rate.borrow()
		t.onCommit(func() { l.rate.keep(l.row.now, gaps.unused...) })
		return gaps
	})
}

func (l *firstRate) narrow(t *claimTx, a *allowance) error {
	err := l.check(t)
	a.calendar.now, a.calendar.next, a.calendar.every = l.row.now, l.row.next, l.rate.every
	a.readAt = l.row.readAt
	return err
}

func (l *firstRate) reserve(t *claimTx, claims []*claim, starts []int64) error {
	for i, c := range claims {
		l.give(c, l.calendar.take(starts[i]))
	}
	*l.gaps(t) = borrowedGaps{l.calendar.unused, l.owners}
	l.advance(t, l.calendar.next)
	return nil
}

// workerPace places no start before the worker's own rate allows it, or further ahead than the worker wants to claim.
// It follows the rates in the list of limits, and stores nothing.
type workerPace struct {
	store.Pace
	began  time.Time // from which Pace.After counts
	ahead  time.Duration
	starts *[]pacedStart // those that the earlier types of the claim have got, in order
}

// pacedStart is the start of a task under the worker's own rate.
type pacedStart struct {
	at    time.Time
	first bool // see store.Pace.First
}

func (*workerPace) lock(*claimTx) {}

// free returns when the worker can start a further task of the type. The starts of a type that goes
// first can be far apart, and other tasks can start between them.
func (l *workerPace) free() time.Time {
	free := l.began.Add(l.After)
	if l.Every == 0 || l.First {
		return free
	}
	for _, start := range *l.starts {
		if gap := max(0, start.at.Sub(free)); !start.first || gap < l.Every {
			free = free.Add(gap + l.Every)
		}
	}
	return free
}

func (l *workerPace) nextStart(a *allowance) (int64, store.TakeWait) {
	return a.calendar.now + l.free().Sub(a.readAt).Microseconds(), store.TakeWait{Reason: store.WaitInstanceRate}
}

func (l *workerPace) narrow(_ *claimTx, a *allowance) error {
	next, _ := l.nextStart(a)
	a.calendar.typeNext = max(a.calendar.typeNext, next)
	a.calendar.ahead = min(l.ahead.Microseconds(), claimAhead)
	return nil
}

func (l *workerPace) reserve(_ *claimTx, claims []*claim, _ []int64) error {
	if l.Every == 0 {
		return nil
	}
	for _, c := range claims {
		*l.starts = append(*l.starts, pacedStart{c.start, l.First})
	}
	slices.SortStableFunc(*l.starts, func(a, b pacedStart) int { return a.at.Compare(b.at) })
	return nil
}
