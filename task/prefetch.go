package task

import (
	"cmp"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// lookahead decides whether the tasks of a kind are claimed before they have slots; see Config.Prefetch.
type lookahead struct {
	allowed   bool
	took      time.Duration // the moving average of its handlers' durations; 0 until one has returned
	suspended time.Time     // until then, a task that cannot wait for a slot gets its turn
}

// record applies a task that has left its slot or the queue.
func (l *lookahead) record(j *job) {
	switch {
	case j.stale:
		l.took = max(l.took, 2*maxSlotWait)
	case j.took == 0:
	case l.took == 0:
		l.took = j.took
	default:
		l.took += (j.took - l.took) / 8
	}
}

func (l *lookahead) active() bool {
	return l.allowed && l.took > 0 && l.took < maxSlotWait && !time.Now().Before(l.suspended)
}

// ahead returns how many claims beyond its slots the worker can hold after a claim of a kind: as many as
// will probably start in half of maxSlotWait.
func (s *scheduler) ahead(k *kind) int {
	if !k.lookahead.active() || s.refusals.Paced(k.name) {
		return 0
	}
	slots := s.cfg.Concurrency
	for _, other := range s.kinds {
		if !other.lookahead.active() {
			slots -= other.busy
		}
	}
	slots = max(0, min(slots, k.Concurrency))
	return int(min(float64(s.cfg.Prefetch), float64(slots)*float64(maxSlotWait/2)/float64(k.lookahead.took)))
}

// admission implements store.TakeParams.Admit for one claim. It refuses a task that would have to wait for a slot, if a
// crash meanwhile would make it fail, or a release would erase the evidence of an earlier crash.
type admission struct {
	kind      *kind
	freeSlots int
	needsSlot bool // the claim has found such a task
}

func (a *admission) admit(index int, t *store.Task) bool {
	if !suspect(t) && t.Attempts < cmp.Or(t.MaxAttempts, a.kind.MaxAttempts) {
		return true
	}
	a.needsSlot = true
	return index < a.freeSlots
}
