package state

import (
	"slices"
	"sync"
	"time"
)

const (
	// The time for which a LockWaiter may wait doubles between these values.
	minLockWait = 250 * time.Millisecond
	maxLockWait = time.Second
	// longLocked is the number of failed waits that includes one of maxLockWait.
	longLocked = 3
)

// LockWaiters lets one connection at a time wait for the lock of a row. SKIP LOCKED alone never gets
// a row that the server passes from one waiting transaction to the next. The zero value is ready for use.
type LockWaiters struct {
	mu      sync.Mutex
	queue   []*LockWaiter // the first has the next turn
	waiting bool
}

// LockWaiter is the history of the waits for one row. LockWaiters.mu guards it.
type LockWaiter struct {
	failures int // consecutive, up to longLocked
}

// Join adds a waiter to the queue.
func (q *LockWaiters) Join(w *LockWaiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.insert(w)
}

// Leave undoes one call of Join.
func (q *LockWaiters) Leave(w *LockWaiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.queue, w)
	q.queue = slices.Delete(q.queue, i, i+1)
}

// BeginTurn returns how long a waiter may wait for its row, or 0 if it is not its turn.
func (q *LockWaiters) BeginTurn(w *LockWaiter) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting || q.queue[0] != w {
		return 0
	}
	q.waiting = true
	q.queue = q.queue[1:]
	return min(minLockWait<<w.failures, maxLockWait)
}

// EndTurn lets the next waiter begin.
func (q *LockWaiters) EndTurn(w *LockWaiter, failed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = false
	if failed {
		w.failures = min(w.failures+1, longLocked)
	} else {
		w.failures = 0
	}
	q.insert(w)
}

// insert puts the waiters with the fewest failures first, and among them the newest, because the other
// rows are more likely to stay locked. Those that have reached longLocked take turns at the end.
func (q *LockWaiters) insert(w *LockWaiter) {
	i := slices.IndexFunc(q.queue, func(other *LockWaiter) bool { return other.failures >= w.failures })
	if i < 0 || w.failures == longLocked {
		i = len(q.queue)
	}
	q.queue = slices.Insert(q.queue, i, w)
}
