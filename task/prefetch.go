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
func (r *round) ahead(k *kind) int {
	if !k.lookahead.active() || r.inherited > 0 || r.refusals.Paced(k.name) {
		return 0
	}
	slots := max(0, min(r.slotsForAhead()-r.keptFrom(k, true), k.Concurrency))
	return int(min(float64(r.cfg.Prefetch), float64(slots)*float64(maxSlotWait/2)/float64(k.lookahead.took)))
}

// slotsForAhead returns the slots that remain beside the claims of the kinds that do not claim ahead.
func (s *scheduler) slotsForAhead() int {
	slots := s.cfg.Concurrency
	for _, k := range s.kinds {
		if !k.lookahead.active() {
			slots -= k.busy
		}
	}
	return slots
}

// canWait reports whether a task can wait for a slot. A crash meanwhile must not make it fail, and a release
// must not erase the evidence of an earlier crash.
func (k *kind) canWait(t *store.Task) bool {
	return !suspect(t) && t.Attempts < cmp.Or(t.MaxAttempts, k.MaxAttempts)
}

// admission implements store.TakeParams.Admit for one claim. It refuses a task that cannot wait, unless a slot is free for it.
type admission struct {
	kind      *kind
	freeSlots int
	needsSlot bool // the claim has found such a task
}

func (a *admission) admit(index int, t *store.Task) bool {
	if a.kind.canWait(t) {
		return true
	}
	a.needsSlot = true
	return index < a.freeSlots
}
