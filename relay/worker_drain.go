package relay

import (
	"time"

	"github.com/outrider-dev/outrider/store"
)

// claimsSuspended reports whether the worker must neither fetch nor start claims.
func (w *worker) claimsSuspended() bool {
	return w.drain.draining || w.dest.paused.Load() || w.claims.stale
}

// maxLastRead limits the time by which the last read delays a worker's shutdown.
const maxLastRead = 500 * time.Millisecond

// beginLastRead reports whether the worker puts off a leave command, to record its postponed exclusions
// first. Those events would otherwise remain pending for as long as no relay runs.
func (w *worker) beginLastRead(c command) bool {
	now := w.relay.now()
	if c.lastRead <= 0 || !w.fetches.hasPostponed() {
		return false
	}
	if w.claimsSuspended() || w.status.backlog.Load() || w.dest.availability.down(now) {
		return false // it would not catch up
	}
	w.drain.leaveAt = now + c.lastRead
	w.fetches.request(store.Fresh)
	return true
}

// endLastRead applies that leave command once the events are claimed, or the time has passed.
func (w *worker) endLastRead() {
	if w.drain.leaveAt == 0 {
		return
	}
	reading := w.fetches.wants(store.Fresh) || w.fetches.fetchingFresh() || w.claims.hasUnstarted()
	if reading && !w.drain.canceled && w.relay.now() < w.drain.leaveAt {
		w.alarm.set(w.drain.leaveAt)
		return
	}
	w.drain.apply(command{leave: true})
}

// forgetUnstarted drops the claims that were only fetched.
func (w *worker) forgetUnstarted() {
	if w.fetches.busy() || w.late.reconciling() {
		return // a claim that is being fetched must be forgotten with its predecessors
	}
	for _, kind := range [...]store.Kind{store.Fresh, store.Due} {
		removed := w.claims.removeUnstarted(kind)
		if len(removed) == 0 {
			continue
		}
		w.store.session.Forget(removed[0].claim) // includes its successors
		for _, cl := range removed {
			w.retireClaim(cl)
		}
		w.expireBlocks()
		w.fetches.request(kind)
	}
	if w.claims.stale {
		w.claims.stale = false
		w.mailbox.waker.signal() // this step has already skipped its fetch
	}
}

// interruptAdvance cancels a slow fetch that keeps a draining worker from committing, such as one
// that waits for a lock on the events. Its settlements are then committed separately.
func (w *worker) interruptAdvance() {
	f := w.fetches.current
	if !w.drain.draining || f == nil || f.commit == nil {
		return
	}
	if at := f.began + min(time.Second, w.relay.cfg.SettleTimeout/2); w.relay.now() < at {
		w.alarm.set(at)
	} else {
		f.cancel()
	}
}

// releaseIfPaused returns the unsent events of a paused destination to the store,
// so that they do not appear as PUBLISHING or delay a lease transfer.
func (w *worker) releaseIfPaused() {
	if w.dest.paused.Load() && !w.late.reconciling() && w.calls.idle() {
		w.resolver.applyLateAcks(w.claims.all())
		w.resolver.releaseAll(w.claims.all())
	}
}

// abandonIfStopping ends all claims when the shutdown has timed out, or when a leaving worker
// could only wait for the end of an outage. Known results are settled. The other records will
// be sent again, at no cost.
func (w *worker) abandonIfStopping() {
	if !w.drain.leaving && !w.drain.abandoning {
		return
	}
	now := w.relay.now()
	if !w.drain.abandoning && (!w.calls.idle() || !w.dest.availability.down(now) || w.late.reconciling()) {
		return
	}
	w.drain.cancel()
	w.resolver.applyLateAcks(w.claims.all())
	w.calls.abandon(now, w.collectCall)
	// If a later claim can still be settled, the earlier ones must be too, or it would overtake them.
	laterClaimPossible := w.commits.starting() || w.late.reconciling() || w.mustReconcile()
	for _, cl := range w.claims.removeRecoverable(laterClaimPossible) {
		w.releaseClaim(cl)
	}
	w.resolver.releaseAll(w.claims.all())
	w.resolver.releaseDetached(w.claims.all())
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
	dueAt := max(w.fetches.nextDuePoll(), w.late.hiddenUntil)
	switch step, kind := w.late.nextStep(w.relay.now(), dueAt); step {
	case reconcileFetch:
		return w.startFetch(kind)
	case reconcileWait:
		w.alarm.set(dueAt)
		return true
	}
	return false
}
