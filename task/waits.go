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

// limitMemory is for how long a shared limit counts as reached, beyond the time that the store has named.
const limitMemory = 5 * time.Second

// reachedLimit is the shared limit that the latest search for a kind's tasks has reached, if any. A worker without
// a free slot does not ask again, but that limit remains the reason, because more slots would not help.
type reachedLimit struct {
	Wait
	expires time.Time
}

// noteLimit updates kind.limited. A claim that has no room for a kind shows nothing about its limits.
func (k *kind) noteLimit(result store.TakeResult) {
	switch wait := result.Wait; {
	case wait.Reason == store.WaitSharedConcurrency, wait.Reason == store.WaitGroupRate, wait.Reason == store.WaitCost:
		k.limited = reachedLimit{waitOf(wait), time.Now().Add(max(wait.For, wait.Debt) + limitMemory)}
	case wait.Reason == "", len(result.Tasks) > 0:
		k.limited = reachedLimit{}
	}
}

// waitOf converts the reason that the store has returned.
func waitOf(stored store.TakeWait) Wait {
	wait := Wait{Reason: stored.Reason, OfType: stored.OfType}
	if stored.Debt > 0 {
		wait.Until = time.Now().Add(stored.Debt)
	}
	return wait
}

// suspend gives all kinds the reason for which the worker claims nothing.
func (s *scheduler) suspend(reason store.WaitReason) {
	for _, k := range s.kinds {
		k.wait = Wait{Reason: reason}
	}
}

// publishWaits follows each round, so that a slot which is filled again at once never appears to be free.
//
// The store does not read the limits of a type without due tasks. If the worker's SharedConcurrency is
// reached, it applies to such types too.
func (s *scheduler) publishWaits() {
	sharedSlots := Wait{Reason: store.WaitSharedConcurrency}
	full := slices.ContainsFunc(s.kinds, func(k *kind) bool { return k.wait == sharedSlots })
	var waits []Wait
	for _, k := range s.queue.kinds {
		wait := k.wait
		if full && wait.Reason == "" && !k.ofFailures {
			wait = sharedSlots
		}
		if wait.Reason != "" {
			wait.Type = k.name
			waits = append(waits, wait)
		}
	}
	s.waits.Store(&waits)
}

// Waits returns the reason for each type whose next task would not start now. It does not show the limits and holds
// of single groups, unless all groups of a type wait for GroupRate. It can be called while Run is running.
func (w *Worker) Waits() []Wait {
	if s := w.scheduler.Load(); s != nil {
		return slices.Clone(*s.waits.Load())
	}
	return nil
}
