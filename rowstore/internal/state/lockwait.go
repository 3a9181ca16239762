package state

import (
	"slices"
	"sync"
	"time"
)

// LockTurn is how long a LockWaiter may wait for its row before the next one has a turn.
const LockTurn = time.Second

// LockWaiters lets one connection at a time wait for the lock of a row. SKIP LOCKED alone never gets
// a row that the server passes from one waiting transaction to the next. The zero value is ready for use.
type LockWaiters struct {
	mu       sync.Mutex
	queue    []*LockWaiter // the first has the next turn
	waiting  bool
	failures uint64 // of all turns
}

// LockWaiter is the history of the waits for one row. LockWaiters.mu guards it.
type LockWaiter struct {
	failedAt uint64 // LockWaiters.failures after its last turn, if that has failed
}

// Join adds a waiter to the queue. One that has left after a failed turn gets its place back.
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
	return LockTurn
}

// EndTurn lets the next waiter begin.
func (q *LockWaiters) EndTurn(w *LockWaiter, failed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = false
	w.failedAt = 0
	if failed {
		q.failures++
		w.failedAt = q.failures
	}
	q.insert(w)
}

// insert puts the waiters without a failed turn first, and among them the newest, because the other
// rows are more likely to stay locked. The others follow in the order of their last turns.
func (q *LockWaiters) insert(w *LockWaiter) {
	i := slices.IndexFunc(q.queue, func(other *LockWaiter) bool { return other.failedAt >= w.failedAt })
	if i < 0 {
		i = len(q.queue)
	}
	q.queue = slices.Insert(q.queue, i, w)
}
