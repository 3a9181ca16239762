package pgstore

import (
	"context"
	"fmt"
	"time"
)

// What keeps a lease from taking new events: too many that wait, or keys that are held.

// full reports whether so many exceptions wait or are in hand that nothing new
// is read. Operators may have ended some, so that they are counted anew, but not
// at every look.
func (l *lease) full(ctx context.Context, limit int) (bool, error) {
	l.mu.Lock()
	n, since := len(l.waiting), time.Since(l.counted)
	l.mu.Unlock()
	if limit == 0 || n < limit {
		return false, nil
	}
	if since < countEvery {
		return true, nil
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.resolve(ctx); err != nil {
		return true, err
	}
	rows, err := l.ses.st.pool.Query(ctx, waitingSQL, mask(l.Lanes), l.Destination, limit)
	if err != nil {
		return true, fmt.Errorf("pgstore: count waiting events of lease %d: %w", l.ID, err)
	}
	found, err := collectLaned(rows)
	if err != nil {
		return true, fmt.Errorf("pgstore: count waiting events of lease %d: %w", l.ID, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counted = time.Now() //nolint:forbidigo // monotonic, of this process alone: how often to count
	if len(found) >= limit {
		return true, nil // there may be more of them
	}
	l.waiting = found
	return false, nil
}

const countEvery = time.Second

// waitingSQL finds the exceptions of a lease that wait or are in hand, up to a
// number of each.
const waitingSQL = `
	(select id, lane from outbox_exceptions
	where destination = $2 and state = 'WAITING' and (($1::bigint >> lane::int) & 1) = 1
	order by id limit $3::bigint)
	union all
	(select id, lane from outbox_exceptions
	where destination = $2 and state = 'PUBLISHING' and (($1::bigint >> lane::int) & 1) = 1
	order by id limit $3::bigint)`

// burdened reports whether so many keys are held that nothing new is read. It
// bounds memory, and is judged when those that can have gone back to the lease.
// Drained ones do not count: where a window is being read they go back at its
// end, and the lease has to come to it. Called with mu held.
func (l *lease) burdened(limit int) bool {
	if limit == 0 || len(l.held) < heldPer*limit {
		return false
	}
	n := 0
	for _, k := range l.held {
		if !k.drained(l) {
			n++
		}
	}
	return n >= heldPer*limit
}

const heldPer = 4 // held keys for each of ClaimParams.MaxExceptions
