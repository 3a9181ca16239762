package tasks

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/internal/ctxtime"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// claimAhead is how long before its slot a task can be claimed. The worker is then ready in time,
// but does not hold for long a task that another could run.
const claimAhead = time.Second

// slot is a time at which the rates allow a task to start.
type slot struct {
	at     time.Time     // by the clock of this process
	after  time.Duration // from the query until then
	micros int64         // by the database's clock
}

// wait returns the time until a task can be claimed for the slot.
func (s slot) wait() time.Duration { return max(0, s.after-claimAhead) }

// releaseTimeout limits the wait for a rate that another worker has locked, because that worker can be frozen.
const releaseTimeout = time.Second

// sharedRate applies rate limits to all workers of a table, through {rates}.
type sharedRate struct{ source string }

// next returns the next free slot.
func (s sharedRate) next(t *state.Tx, rates []store.Rate) (slot, error) {
	next := slot{at: time.Now()}
	for _, r := range rates {
		var free, now int64
		err := t.Row([]any{&free, &now}, `select coalesce(max(next_at), 0), `+t.Now()+` from {rates} where source = ? and name = ?`, s.source, r.Name)
		if err != nil {
			return next, err
		}
		// A later time was written under another rate, or by another clock.
		free = min(free, now+storekit.CeilMicros(claimAhead+r.Every))
		if at := max(free, now); at > next.micros {
			after := time.Duration(at-now) * time.Microsecond
			next = slot{at: time.Now().Add(after), after: after, micros: at}
		}
	}
	return next, nil
}

// reserve returns the next free slot, and reserves it unless it is too far ahead. It locks the
// rates until the transaction ends.
func (s sharedRate) reserve(t *state.Tx, rates []store.Rate) (slot, error) {
	for _, r := range rates {
		lock := rateLock{source: s.source, name: r.Name}
		if err := lock.queue(t); err != nil {
			return slot{}, err
		}
		if err := lock.check(t); err != nil {
			return slot{}, err
		}
	}
	next, err := s.next(t, rates)
	if err != nil || next.wait() > 0 {
		return next, err
	}
	for _, r := range rates {
		if _, err := t.Exec(`update {rates} set next_at = ? where source = ? and name = ?`, next.micros+storekit.CeilMicros(r.Every), s.source, r.Name); err != nil {
			return next, err
		}
	}
	return next, nil
}

// reservation is a claim's share of some rates.
type reservation struct {
	rates  []store.Rate
	micros int64 // of its slot
}

// release returns a slot that no task has used, unless the rate has since moved on by more than the claims that
// are made ahead. Call it once, after the outcome has committed, so that other outcomes do not wait for these locks.
func (v reservation) release(ctx context.Context, o *state.Outbox) {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(releaseTimeout))
	defer cancel()
	for _, r := range v.rates {
		every := storekit.CeilMicros(r.Every)
		_ = o.DB.Read(ctx, func(t *state.Tx) error { // after an error, only this slot is lost
			_, err := t.Exec(`update {rates} set next_at = next_at - ? where source = ? and name = ? and next_at <= ?`,
				every, o.Source, r.Name, v.micros+every+(2*claimAhead).Microseconds())
			return err
		})
	}
}
