package task

import (
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Limit names a field of Config or Type.
type Limit string

// The limits that can delay a task.
const (
	LimitConcurrency      Limit = "Concurrency"
	LimitGroupConcurrency Limit = "GroupConcurrency"
	LimitRate             Limit = "Rate"
	LimitSharedRate       Limit = "SharedRate"
	LimitEvery            Limit = "Every"

	LimitSharedConcurrency Limit = "SharedConcurrency"
	LimitGroupRate         Limit = "GroupRate"
	LimitCost              Limit = "Cost"
)

// Wait is a limit that would delay the next task of a type. It does not imply that there is such a task.
// LimitGroupConcurrency only reports that a task of the type is running, so that its group can be full.
// LimitGroupRate reports that a recent claim found no group whose start was due. It does not delay a task without a group.
type Wait struct {
	// Type is empty for Config.Do.
	Type  string
	Limit Limit
	// OfType reports that the limit is a field of Type instead of Config.
	OfType bool
	// Until is the time of the next start under LimitCost, unless a report changes it.
	Until time.Time
}

// reached is what the scheduler publishes about a kind.
type reached struct {
	busy       atomic.Int64
	sharedRate deadline
	inStore    atomic.Pointer[storeWait]
}

// storeWait is a limit that a store.TaskLimiter has reported.
type storeWait struct {
	Wait
	expires time.Time
}

// fromStore returns the zero Wait unless a report is current.
func (r *reached) fromStore() Wait {
	if w := r.inStore.Load(); w != nil && time.Until(w.expires) > 0 {
		return w.Wait
	}
	return Wait{}
}

// deadline is a time until which a rate counts as reached.
type deadline struct{ at atomic.Pointer[time.Time] }

// rateMemory covers the time from a delayed start to the next claim.
const rateMemory = time.Second

// delayedUntil records that a rate delays a start until t, unless that has passed.
func (d *deadline) delayedUntil(t time.Time) {
	if time.Until(t) > 0 {
		d.at.Store(new(t.Add(rateMemory)))
	}
}

func (d *deadline) end() { d.at.Store(nil) }

func (d *deadline) active() bool {
	at := d.at.Load()
	return at != nil && time.Until(*at) > 0
}

// publishSlots makes the occupied slots visible to Waits. It follows the claims, so that a slot
// which is filled again at once never appears to be free.
func (s *scheduler) publishSlots() {
	s.running.Store(int64(s.working))
	for _, k := range s.kinds {
		k.reached.busy.Store(int64(k.busy))
	}
}

// publishRates records the rates that delay a waiting task of a kind.
func (s *scheduler) publishRates(k *kind) {
	for _, p := range k.pacers {
		s.reachedRate(k, p).delayedUntil(time.Now().Add(s.queue.backlog(p, k).needed - p.every))
	}
}

// publishLimit records the limit that the last claim has reached. The next one follows after wait.
func (s *scheduler) publishLimit(k *kind, wait time.Duration) {
	reached := s.batch.Reached
	ofWorker := reached.Limit == store.LimitCost || reached.Limit == store.LimitConcurrency && reached.Index == 0 && s.cfg.SharedConcurrency > 0
	w := Wait{Type: k.name, Limit: storeLimits[reached.Limit], OfType: !ofWorker}
	if reached.For > 0 {
		w.Until = time.Now().Add(reached.For)
	}
	k.reached.inStore.Store(&storeWait{w, time.Now().Add(wait + rateMemory)})
}

func (s *scheduler) reachedRate(k *kind, p *pacer) *deadline {
	if p.shared {
		return &k.reached.sharedRate
	}
	return &s.rate
}

// Waits returns the limits that the worker has reached. For each type, the limits of groups come
// first. It can be called while Run is running.
func (w *Worker) Waits() (waits []Wait) {
	var busy int
	for _, k := range w.kinds {
		busy += int(k.reached.busy.Load())
	}
	for _, k := range w.kinds {
		own := int(k.reached.busy.Load())
		if k.GroupConcurrency > 0 && own > 0 {
			waits = append(waits, Wait{Type: k.name, Limit: LimitGroupConcurrency, OfType: true})
		}
		stored := k.reached.fromStore()
		if stored.Limit != "" {
			waits = append(waits, stored)
		}
		// A task that waits for its start or for Every has a slot too, so concurrency comes last.
		switch {
		case stored.Limit == LimitSharedConcurrency, stored.Limit == LimitCost:
		case k.reached.sharedRate.active():
			waits = append(waits, Wait{Type: k.name, Limit: LimitSharedRate, OfType: k.SharedRate > 0 && (w.cfg.SharedRate == 0 || k.SharedRate <= w.cfg.SharedRate)})
		case w.rate.active():
			waits = append(waits, Wait{Type: k.name, Limit: LimitRate})
		case own < k.Concurrency && busy < w.cfg.Concurrency:
		case w.cfg.Every > 0 && int(w.running.Load()) < busy:
			waits = append(waits, Wait{Type: k.name, Limit: LimitEvery})
		default:
			waits = append(waits, Wait{Type: k.name, Limit: LimitConcurrency, OfType: own >= k.Concurrency && k.Concurrency < w.cfg.Concurrency})
		}
	}
	return waits
}
