package tasks

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// claimTx is the transaction of a claim. It keeps the round trips few, in two ways.
//
// First, each query of a search depends on the results of those before it, but is usually predictable. With a pipeline,
// the claim prefetches these queries in one round trip. The search then makes the same decisions as without one. A wrong
// prediction only locks rows until the commit.
//
// Second, the searches of all types advance together. Each is written as if it were alone, and runs as a coroutine until
// it needs a result. When all are waiting, their queries are sent, and those with the same text become one statement.
type claimTx struct {
	*state.Tx
	o          *state.Outbox
	unrecorded func() []*store.Task     // see store.TakeParams; it can be nil
	held       map[string]time.Duration // the holds of types
	lastFlag   []byte                   // see state.Flags.QueueLast
	isolated   []mapping.SortKey        // the isolated tasks, if isolatedKnown is set
	recorded   []*claim                 // the outcomes that the transaction has written
	promoted   int                      // the tasks that it has made ready
	recovering bool                     // a type has found an expired claim
	freedSlot  bool                     // it has ended an expired claim after the slots were counted
	committed  []func()

	isolatedKnown bool

	prefetched map[lookupKey]any      // a *result for each lookup that the search has not yet used
	predicted  map[string]bool        // the types whose next search has been prefetched
	rooms      map[string]*groupRooms // the same for the groups of each type
	shared     map[any]any            // see sharedIn
	rateLocks  []*rateLock

	next    roundTrip
	rounds  int    // the round trips so far
	failed  error  // the first error of a round trip or of a search, which ends all searches
	suspend func() // passes control from the running search to together; nil outside it
}

// roundTrip has the statements that wait to be sent. The locks of limits go first, because the
// other queries read what those locks protect.
type roundTrip struct {
	locks, reads []func() error
	batches      map[string]any // a *batch for the text of each lookup
	locksTasks   bool
}

func newClaimTx(tx *state.Tx, o *state.Outbox) *claimTx {
	return &claimTx{Tx: tx, o: o, prefetched: map[lookupKey]any{}, predicted: map[string]bool{},
		rooms: map[string]*groupRooms{}, shared: map[any]any{}}
}

// sharedIn returns the value that all types of a claim share under a key. The first call creates it.
func sharedIn[T any](t *claimTx, key any, create func() *T) *T {
	value, ok := t.shared[key].(*T)
	if !ok {
		value = create()
		t.shared[key] = value
	}
	return value
}

// onCommit registers a change to the memory of this process.
func (t *claimTx) onCommit(f func()) { t.committed = append(t.committed, f) }

// afterLocks has the next round trip call a function that queues a read.
func (t *claimTx) afterLocks(queue func() error) { t.next.reads = append(t.next.reads, queue) }

// receive waits for the results of all queued queries.
func (t *claimTx) receive() error {
	if suspend := t.suspend; suspend != nil {
		suspend()
		t.suspend = suspend
		return t.failed
	}
	trip := t.next
	t.next = roundTrip{}
	t.rounds++
	queues := slices.Concat(trip.locks, trip.reads)
	if trip.locksTasks {
		queues = append(queues, func() error { return t.o.Flags.QueueLast(t.Tx, &t.lastFlag) })
	}
	for _, queue := range append(queues, t.Flush) {
		if t.failed == nil {
			t.failed = queue()
		}
	}
	return t.failed
}

// together calls search for each index below n, so that the calls share their round trips. Only one of them
// runs at a time, until it calls receive. A search can call together itself.
func (t *claimTx) together(n int, search func(i int) error) error {
	if n == 1 {
		return search(0)
	}
	outer, started := t.suspend, 0
	run := func(yield func(struct{}) bool) { // a search whose results have arrived needs no coroutine of its own
		t.suspend = func() { yield(struct{}{}) }
		for started < n && t.failed == nil {
			started++
			err := search(started - 1)
			t.failed = cmp.Or(t.failed, err)
		}
	}
	ended := func(resume func() (struct{}, bool)) bool {
		_, suspended := resume()
		t.suspend = outer
		return !suspended
	}
	var waiting []func() (struct{}, bool)
	for started < n && t.failed == nil {
		resume, _ := iter.Pull(run) // the loop below resumes it until it has ended
		if !ended(resume) {
			waiting = append(waiting, resume)
		}
	}
	for len(waiting) > 0 {
		_ = t.receive() // each search gets the error
		waiting = slices.DeleteFunc(waiting, ended)
	}
	return t.failed
}

// forget discards the prefetched results. Call it after a write that can make a task claimable.
func (t *claimTx) forget() {
	clear(t.prefetched)
	clear(t.predicted)
	clear(t.rooms)
}

func (t *claimTx) unrecordedKeys() (keys []mapping.SortKey) {
	if t.unrecorded == nil {
		return nil
	}
	for _, task := range t.unrecorded() {
		if c, err := claimOf(task); err == nil {
			keys = append(keys, c.row.Key)
		}
	}
	return keys
}
