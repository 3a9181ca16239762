package rowstore

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
)

const (
	// maxIsolatedTasks stops a worker when the table rejects writes in general.
	maxIsolatedTasks = 1000
	// Workers run no maintenance, so Take rechecks this many isolated tasks at this interval.
	recheckTasks      = 100
	recheckTasksEvery = 5 * time.Second
)

// taskIsolation spares Take a query while no task is isolated. A worker learns of a task that
// another has isolated when its own claim is rejected, or when the other's claim expires.
type taskIsolation struct {
	none    atomic.Bool
	checked atomic.Pointer[time.Time]
}

// recheck restores isolated tasks whose cause was corrected, if that check is due.
func (q *Tasks) recheck(ctx context.Context) {
	last, now := q.isolation.checked.Load(), time.Now()
	if q.isolation.none.Load() || last != nil && now.Sub(*last) < recheckTasksEvery || !q.isolation.checked.CompareAndSwap(last, &now) {
		return
	}
	// The application may have locked an isolated row; other tasks must not wait for it.
	ctx, cancel := context.WithTimeout(ctx, recheckTasksEvery/2)
	defer cancel()
	err := q.st.forgetEnded(ctx)
	if err == nil {
		err = q.st.recheckIsolated(ctx, recheckTasks)
	}
	if err != nil {
		q.st.cfg.Logger.Warn("could not recheck isolated tasks", "table", q.Name, "error", err)
	}
}

// nextUsable is next without the tasks that are isolated.
func (q *Tasks) nextUsable(t *tx, kind string) (id place, again bool, err error) {
	if q.isolation.none.Load() && !t.rejected.searching {
		if id, again, err = q.next(t, kind); err != nil || !again {
			return id, again, err
		}
	}
	ids, err := readPlaces(t, isolatedRows+` limit ?`, q.source, maxIsolatedTasks)
	if err != nil {
		return "", false, err
	}
	q.isolation.none.Store(len(ids) == 0)
	if len(ids) >= maxIsolatedTasks {
		return "", false, outrider.WithHint(fmt.Errorf("table %s: %d tasks are isolated after read or write errors", q.Name, len(ids)),
			"correct the cause that outrider status reports, then retry or skip them")
	}
	rest := *q
	rest.excluded = &ids
	return rest.next(t, kind)
}

// notExcluded is the end of a condition that omits q.excluded.
func (q *Tasks) notExcluded() (where string, args []any) {
	if q.excluded == nil || len(*q.excluded) == 0 {
		return ``, nil
	}
	in, args := q.in(*q.excluded)
	return ` and not (` + in + `)`, args
}

// rejectedClaim classifies the task that the transaction could not claim, and reports whether
// there is one.
func (q *Tasks) rejectedClaim(t *tx) bool {
	for _, why := range t.rejected.rows {
		why.class = classClaimRejected
		q.isolation.none.Store(false)
	}
	return len(t.rejected.rows) > 0
}
