package task

import (
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// usageMemory is about how many of the latest attempts determine a mean.
	usageMemory = 200
	// Usage follows a mean after usageInterval, or once that has changed by usageChange. A process writes its report after each change.
	usageInterval, usageChange = 15 * time.Second, 0.1
	maxUsageTypes              = 100
	// A full worker is stalled if no task has started or ended for stallTime plus stallFactor times the longest mean.
	stallTime, stallFactor = 10 * time.Second, 5
)

// Usage is what the recent attempts of a worker have used of its limits. Operators' estimates of a backlog's end depend on it.
type Usage struct {
	// Slot is the mean time for which an attempt occupies a slot, without Config.Every. Cost is its
	// mean cost under Config.Cost. Each has up to 100 types, which have had an attempt.
	Slot map[string]time.Duration
	Cost map[string]float64
	// Stalled reports that all slots are taken by tasks that have run for much longer than that.
	Stalled bool
}

// Usage returns the means of up to 15 seconds ago. It can be called while Run is running.
func (w *Worker) Usage() Usage {
	u, quiet := w.usage.read()
	var longest time.Duration
	for _, d := range u.Slot {
		longest = max(longest, d)
	}
	tasks, _ := w.remaining()
	full := func(wait Wait) bool {
		return wait.Reason == store.WaitConcurrency && !wait.OfType || wait.Reason == store.WaitSharedConcurrency && !wait.OfType && tasks[""] > 0
	}
	u.Stalled = longest > 0 && quiet > stallTime+stallFactor*longest+w.cfg.Every && slices.ContainsFunc(w.Waits(), full)
	return u
}

// usageMeter computes a Usage. It is safe for concurrent use.
type usageMeter struct {
	mu          sync.Mutex
	slot, cost  means // New creates them
	activeAt    time.Time
	published   Usage
	publishedAt time.Time // zero if the next read must publish the means
}

type mean struct {
	value float64
	n     int
	noted float64 // the value when add last caused a publication
}

// means has one for each type.
type means map[string]mean

func (u *usageMeter) claimed() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.activeAt = time.Now()
}

// ended records an attempt. refill is the duration of the claim that fills its slot again.
func (u *usageMeter) ended(j *job, took, refill time.Duration) {
	if took == 0 {
		return
	}
	slot := took
	if !j.prefetched { // otherwise another task was waiting for the slot
		slot = max(slot, time.Since(later(j.claimed, j.Start))) + refill
	}
	u.add(u.slot, j.Task.Type, float64(slot))
}

// add adds a value to the slot or cost means of u. The next read publishes them if one has changed too much to wait for usageInterval.
func (u *usageMeter) add(to means, taskType string, value float64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.activeAt = time.Now()
	x, known := to[taskType]
	if !known && len(to) >= maxUsageTypes {
		return
	}
	x.n = min(x.n+1, usageMemory)
	x.value += (value - x.value) / float64(x.n)
	if !known || math.Abs(x.value-x.noted) > x.noted*usageChange {
		x.noted, u.publishedAt = x.value, time.Time{}
	}
	to[taskType] = x
}

// read also returns for how long no task has started or ended.
func (u *usageMeter) read() (Usage, time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if time.Since(u.publishedAt) >= usageInterval {
		u.published, u.publishedAt = Usage{Slot: map[string]time.Duration{}, Cost: map[string]float64{}}, time.Now()
		for name, m := range u.slot {
			u.published.Slot[name] = time.Duration(m.value)
		}
		for name, m := range u.cost {
			u.published.Cost[name] = m.value
		}
	}
	return Usage{Slot: maps.Clone(u.published.Slot), Cost: maps.Clone(u.published.Cost)}, time.Since(u.activeAt)
}
