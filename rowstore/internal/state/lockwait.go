package state

import (
	"slices"
	"sync"
	"time"
)

// The time for which a LockWaiter may wait doubles between these values.
const (
	minLockWait = 250 * time.Millisecond
	maxLockWait = time.Second
)

// LockWaiters lets one connection at a time wait for the lock of a row. SKIP LOCKED alone never gets
// a row that the server passes from one waiting transaction to the next. The zero value is ready for use.
type LockWaiters struct {
	mu      sync.Mutex
	queue   []*LockWaiter // the first has the next turn
	waiting bool
}

// LockWaiter is a place in the queue of LockWaiters.
type LockWaiter struct {
	all   *LockWaiters
	limit time.Duration
}

// Join adds a waiter at the front, because the rows of earlier ones are more likely to stay locked.
func (q *LockWaiters) Join() *LockWaiter {
	q.mu.Lock()
	defer q.mu.Unlock()
	w := &LockWaiter{q, minLockWait}
	q.queue = slices.Insert(q.queue, 0, w)
	return w
}

// Leave removes the waiter.
func (w *LockWaiter) Leave() {
	q := w.all
	q.mu.Lock()
	defer q.mu.Unlock()
	q.queue = slices.DeleteFunc(q.queue, func(other *LockWaiter) bool { return other == w })
}

// BeginTurn returns how long the waiter may wait for its row, or 0 if it is not its turn.
func (w *LockWaiter) BeginTurn() time.Duration {
	q := w.all
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting || q.queue[0] != w {
		return 0
	}
	q.waiting = true
	q.queue = append(q.queue[1:], w)
	return w.limit
}

// EndTurn lets the next waiter begin.
func (w *LockWaiter) EndTurn() {
	q := w.all
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = false
	w.limit = min(2*w.limit, maxLockWait)
}
