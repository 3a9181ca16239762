package tasks

import (
	"slices"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// basicSearch locks the due tasks of one type in outbox_tasks without the migration "steering".
type basicSearch struct {
	o      *state.Outbox
	finder *finder
	order  *dueOrder
}

// pending is the argument of typeTurns.
func (s basicSearch) pending() string { return s.o.ByStatus + ` where ` + s.o.Where.Pending }

// ranges returns the ranges of dueOrder.
func (s basicSearch) ranges(allowed filter) (untimed, timed indexRange) {
	return s.finder.fresh(allowed)[0], s.finder.retries(allowed)[0]
}

func (s basicSearch) locking(t *claimTx, r indexRange) lookup[*claim] {
	return lockingFirst(t, s.o, s.finder.inOrder(r), r.args)
}

func (s basicSearch) prefetch(t *claimTx, allowed filter, n int) {
	untimed, timed := s.ranges(allowed)
	s.locking(t, untimed).prefetch(t, n)
	s.locking(t, timed).prefetch(t, n)
}

func (s basicSearch) lock(t *claimTx, allowed filter, n int) ([]*claim, error) {
	s.prefetch(t, allowed, n)
	untimedRange, timedRange := s.ranges(allowed)
	untimed, err := s.locking(t, untimedRange).first(t, n)
	if err != nil {
		return nil, err
	}
	timed, err := s.locking(t, timedRange).first(t, n)
	if err == nil && len(timed) == n && slices.ContainsFunc(timed, (*claim).backdated) {
		if err = s.correctBackdated(t, timedRange); err == nil {
			timed, err = s.locking(t, timedRange).first(t, n)
		}
	}
	return s.order.first(slices.Concat(untimed, timed), n), err
}

// correctBackdated applies backdating to the first maxBatch tasks of a range.
func (s basicSearch) correctBackdated(t *claimTx, r indexRange) error {
	o := s.o
	backdated, created := backdating(o)
	keys, err := s.finder.sorting(r).first(t, maxBatch)
	if err == nil {
		keys, err = o.Keys.Filter(t, keys, o.Where.Pending+` and `+backdated, o.SkipLocked())
	}
	if err != nil {
		return err
	}
	return reposition(t, o, keys, o.Rows.Change().Set(o.NextAttempt, created))
}
