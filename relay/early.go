package relay

import (
	"time"

	"github.com/outrider-dev/outrider/sink"
)

// recordLate remembers the result of a record that returns to the store.
func (w *worker) recordLate(cl *activeClaim, i int, res *sink.Result, inOrder bool, now time.Duration) {
	if res.Status != sink.Delivered {
		w.keys.pauseAfterFailure(cl, i, now)
	}
	w.late.record(cl, i, res, inOrder)
}

// mustReconcile reports whether there are late acknowledgments, and time to settle them.
func (w *worker) mustReconcile() bool {
	return w.late.pending() && !w.drain.abandoning && w.sendCtx.Err() == nil
}

// reconcile continues the search for late-acknowledged records, and reports whether it is
// still in progress. The worker must have no claims.
func (w *worker) reconcile() bool {
	if !w.mustReconcile() {
		return false
	}
	dueAt := w.fetches.nextDuePoll()
	switch step, kind := w.late.nextStep(w.relay.now(), dueAt); step {
	case reconcileFetch:
		return w.startFetch(kind)
	case reconcileWait:
		w.alarm.set(dueAt)
		return true
	}
	return false
}

// endRecalled resolves the started claims without sending anything. Records that were not
// acknowledged are left to the lease's next owner.
func (w *worker) endRecalled(claims []*activeClaim) {
	for _, cl := range claims {
		if cl.stage != stageStarted || cl.unresolved == 0 {
			continue
		}
		for i := range w.keys.unblockedUnsent(cl) {
			if !w.late.apply(cl, i) {
				w.end1(cl, i, cl.waiting(i, 0, sink.ClassStopped, nil))
			}
		}
	}
}

// applyLateAcks resolves the unsent records that have been acknowledged late.
func (w *worker) applyLateAcks(claims []*activeClaim) {
	for _, cl := range claims {
		if cl.stage != stageStarted {
			continue
		}
		for i, s := range cl.state {
			if s == recUnsent && !w.keys.isBlocked(cl, i) {
				w.late.apply(cl, i)
			}
		}
	}
}
