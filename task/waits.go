package task

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Wait is the reason why the next task of a type would not start now. It does not imply that there is such a task.
type Wait struct {
	// Type is empty for Config.Do.
	Type   string
	Reason store.WaitReason
	// OfType reports that the reason is a limit of the Type, and not of the Config.
	OfType bool
	// Until is the time of the next start under store.WaitCost, unless a reported cost changes it. Otherwise it is zero.
	Until time.Time
}

// rateMemory is for how long after the delay that it has caused a limit still counts as reached. It covers the time until the next claim.
const rateMemory = time.Second

// reachedLimit is a limit that the store has reported.
type reachedLimit struct {
	Wait
	expires time.Time
}

// current returns the zero Wait once the report has expired.
func (r reachedLimit) current() Wait {
	if time.Until(r.expires) <= 0 {
		return Wait{}
	}
	return r.Wait
}

// storeLimits has the settings from which the limits of a claim come.
var storeLimits = map[store.TaskLimit]store.WaitReason{store.LimitConcurrency: store.WaitSharedConcurrency, store.LimitGroupEvery: store.WaitGroupRate, store.LimitCost: store.WaitCost}

// noteLimit records the limit that a claim has reached.
func (s *scheduler) noteLimit(k *kind, wait store.TakeWait) {
	reached := wait.Reached
	ofWorker := reached.Limit == store.LimitCost || reached.Limit == store.LimitConcurrency && reached.Index == 0 && s.cfg.SharedConcurrency > 0 && !k.ofFailures
	k.reached = reachedLimit{Wait{Type: k.name, Reason: storeLimits[reached.Limit], OfType: !ofWorker}, time.Now().Add(wait.For + rateMemory)}
	if reached.For > 0 {
		k.reached.Until = time.Now().Add(reached.For)
	}
}

// delayed records that a rate delays a start. p can be nil.
func (p *pacer) delayed(by time.Duration) {
	if p != nil && by > 0 {
		p.reached = time.Now().Add(by + rateMemory)
	}
}

// slowestSharedRate returns the pacer to which a wait of the store is attributed, or nil.
func (k *kind) slowestSharedRate() (slowest *pacer) {
	for _, p := range k.pacers {
		if p.shared && (slowest == nil || p.every > slowest.every) {
			slowest = p
		}
	}
	return slowest
}

// publishWaits follows the claims, so that a slot which is filled again at once never appears to be free.
func (s *scheduler) publishWaits() {
	var waits []Wait
	s.queue.mu.Lock()
	defer s.queue.mu.Unlock()
	total := s.queue.slots.total
	for _, k := range s.queue.kinds {
		count := &s.queue.slots.kinds[k.index].count
		own, stored := count.claims()+count[offered], k.reached.current()
		if stored.Reason != "" {
			waits = append(waits, stored)
		}
		// A task that waits for its start or for Every has a slot too, so concurrency comes last.
		switch rate := slices.IndexFunc(k.pacers, func(p *pacer) bool { return time.Until(p.reached) > 0 }); {
		case stored.Reason == store.WaitSharedConcurrency, stored.Reason == store.WaitCost:
		case rate >= 0 && k.pacers[rate].shared:
			waits = append(waits, Wait{Type: k.name, Reason: store.WaitRate, OfType: k.pacers[rate].ofType})
		case rate >= 0:
			waits = append(waits, Wait{Type: k.name, Reason: store.WaitInstanceRate})
		case own < k.Concurrency && total.claims()+total[offered] < s.cfg.Concurrency:
		case total[resting] > 0:
			waits = append(waits, Wait{Type: k.name, Reason: store.WaitEvery})
		default:
			waits = append(waits, Wait{Type: k.name, Reason: store.WaitConcurrency, OfType: own >= k.Concurrency && k.Concurrency < s.cfg.Concurrency})
		}
	}
	s.waits.Store(&waits)
}

// Waits returns the limits that the worker has reached. For each type, the limits of groups come
// first. It can be called while Run is running.
func (w *Worker) Waits() []Wait {
	if s := w.scheduler.Load(); s != nil {
		return slices.Clone(*s.waits.Load())
	}
	return nil
}
