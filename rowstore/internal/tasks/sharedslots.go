package tasks

import (
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/store"
)

// freedSlotsInterval is how often a process that has reached a limit reads which slots the workers have freed.
const freedSlotsInterval = 250 * time.Millisecond

// sharedSlots limits the running tasks of some types. It counts their rows and stores no counter, so a crash cannot leave a wrong one.
//
// A row whose handler has ended stays claimed while the application locks it. Its worker reports that, and the row is then not counted.
type sharedSlots struct {
	row      *rateLock
	taskType string
	slots    *slotCount // set by lock
	store.TaskConcurrency
	shared *sharedLimits
}

func (l *sharedSlots) lock(t *claimTx) {
	l.row.queue(t)
	l.slots = l.shared.queueCount(t, l.TaskConcurrency, true)
}

func (l *sharedSlots) narrow(t *claimTx, a *allowance) error {
	err := l.slots.count(t)
	reached := l.slots.reached(l.taskType)
	if l.slots.free <= 0 {
		a.full = reached
	}
	if err != nil || l.slots.full { // a claim that would take nothing must not repeat its attempt to lock the limit
		a.limit(0, reached)
		return err
	}
	a.limit(max(l.slots.free, 1), reached)
	return l.row.check(t)
}

func (l *sharedSlots) reserve(t *claimTx, claims []*claim, _ []int64) error {
	for _, c := range claims {
		c.slot.limited = l.shared.o.NativeTasks
		if !c.slot.limited || !c.slot.recovered { // otherwise its expired claim was counted
			l.slots.free--
		}
	}
	l.shared.filled.set(l.Name, l.slots.free <= 0)
	l.row.certify(t)
	return nil
}

// slotCount is the use of one limit on slots. The types of a claim share it.
type slotCount struct {
	store.TaskConcurrency
	shared  *sharedLimits
	running runningTasks

	counted bool
	free    int
	// full reports that a claim is useless. Without a free slot, it can still recover an expired claim, which passes on its own.
	// More claims than the limit can expire, because a crashed worker also leaves those whose slots it had freed. Their
	// recovery waits for the live ones.
	full bool
}

// queueCount sends the query for the use of a limit, once under its lock and once without.
func (s *sharedLimits) queueCount(t *claimTx, l store.TaskConcurrency, locked bool) *slotCount {
	type key struct {
		name         string
		types, limit int
		locked       bool
	}
	return sharedIn(t, key{l.Name, len(l.Types), l.Limit, locked}, func() *slotCount {
		return &slotCount{TaskConcurrency: l, shared: s, running: queueRunning(t, l.Types)}
	})
}

// count sets free and full.
func (c *slotCount) count(t *claimTx) error {
	if err := c.running.wait(t); err != nil || c.counted {
		return err
	}
	c.counted = true
	running, err := c.running.read(t)
	if err == nil && len(running) >= c.Limit {
		err = c.shared.freed.refresh(t, c.shared.o)
	}
	running = slices.DeleteFunc(running, c.shared.freed.has)
	c.free = c.Limit - len(running)
	c.shared.filled.set(c.Name, c.free <= 0)
	live := slices.DeleteFunc(running, func(task runningTask) bool { return task.expired })
	c.full = len(live) >= c.Limit
	return err
}

// reached returns the wait of a type that gets no further slot.
func (c *slotCount) reached(taskType string) store.TakeWait {
	return store.TakeWait{Reason: store.WaitSharedConcurrency, OfType: taskType != "" && c.Name == taskType}
}

// recount queues a count without a lock for each limit of a type that was full, unless an outcome frees one of its slots.
func (s *sharedLimits) recount(t *claimTx, p store.TypeParams, outcomes []*store.TaskOutcome) (counts []*slotCount) {
	for _, l := range p.Concurrency {
		if s.filled.get(l.Name) && !recordsAny(outcomes, l.Types) {
			counts = append(counts, s.queueCount(t, l, false))
		}
	}
	return counts
}

// recordsAny reports whether an outcome has one of some types. An empty list stands for all types.
func recordsAny(outcomes []*store.TaskOutcome, types []string) bool {
	return slices.ContainsFunc(outcomes, func(s *store.TaskOutcome) bool { return len(types) == 0 || slices.Contains(types, s.Task.Type) })
}

// freedSlots remembers the claims whose slots are free although their rows are still claimed. A handler
// that has ended never runs again under the same claim, so an old entry cannot let a limit be exceeded.
type freedSlots struct {
	mu     sync.Mutex
	fences map[mapping.SortKey]int64 // see state.Troubles.FreedSlots
	readAt time.Time
}

func (f *freedSlots) refresh(t *claimTx, o *state.Outbox) (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.readAt) >= freedSlotsInterval {
		f.fences, err = o.Troubles.FreedSlots(t.Tx)
		f.readAt = time.Now()
	}
	return err
}

func (f *freedSlots) has(task runningTask) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	fence, _ := cutReplaced(task.fence.String)
	return f.fences[task.id] == hashFence(fence)
}
