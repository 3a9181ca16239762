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
	// The reported usage follows a mean after usageInterval, or once that has changed by the share usageChange.
	// This keeps a worker with a steady load from writing its report more often.
	usageInterval, usageChange = 15 * time.Second, 0.1
	// maxUsageTypes bounds the report of a worker that runs all types.
	maxUsageTypes = 1000
	// A full worker is stalled if no task has started or ended for stallTime plus stallFactor times the longest mean.
	stallTime, stallFactor = 10 * time.Second, 5
)

// usage has the mean slot time and the mean cost of the recent attempts, by type; see store.WorkerState.
type usage struct {
	slot map[string]time.Duration
	cost map[string]float64
}

// isStalled reports whether all slots are taken by tasks that have run for much longer than earlier ones.
// quiet is the time since a task last started or ended.
func (w *Worker) isStalled(used usage, quiet time.Duration, waits []Wait) bool {
	var longest time.Duration
	for _, d := range used.slot {
		longest = max(longest, d)
	}
	if longest == 0 || quiet <= stallTime+stallFactor*longest+w.cfg.Every {
		return false
	}
	tasks, _ := w.remaining()
	return slices.ContainsFunc(waits, func(wait Wait) bool {
		return !wait.OfType && (wait.Reason == store.WaitConcurrency || wait.Reason == store.WaitSharedConcurrency && tasks[""] > 0)
	})
}

// usageMeter computes the usage of a worker. It is safe for concurrent use.
type usageMeter struct {
	mu          sync.Mutex
	slot, cost  means // New creates them
	activeAt    time.Time
	published   usage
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

// read returns the means of up to usageInterval ago, and for how long no task has started or ended.
func (u *usageMeter) read() (usage, time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if time.Since(u.publishedAt) >= usageInterval {
		u.published = usage{slot: map[string]time.Duration{}, cost: map[string]float64{}}
		u.publishedAt = time.Now()
		for name, m := range u.slot {
			u.published.slot[name] = time.Duration(m.value)
		}
		for name, m := range u.cost {
			u.published.cost[name] = m.value
		}
	}
	return usage{slot: maps.Clone(u.published.slot), cost: maps.Clone(u.published.cost)}, time.Since(u.activeAt)
}
