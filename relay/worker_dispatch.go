package relay

import "slices"

// dispatch starts as many sink calls as are allowed.
func (w *worker) dispatch() {
	if w.late.reconciling() {
		w.resolver.reconcile(w.claims.all())
		return
	}
	for start := w.relay.now(); w.maySend(); {
		if w.selector.sliceEnded(start) {
			w.alarm.set(w.relay.now())
			return
		}
		first, second := w.claims.nextToSend()
		if !w.send(first) && !w.send(second) {
			return
		}
	}
}

// maySend reports whether another call may begin.
func (w *worker) maySend() bool {
	if w.sendCtx.Err() != nil || w.store.commitFailing.Load() || w.dest.paused.Load() || !w.relay.renewer.valid() || w.awaitsRivals() {
		return false
	}
	ok, retryAt := w.calls.hasCapacity(w.relay.now())
	w.alarm.set(retryAt)
	return ok
}

// awaitsRivals reports whether a started claim waits for a renewal that began after this relay saw its excluded events.
// An instance that has just started can write an event before this relay has learned its match.
func (w *worker) awaitsRivals() bool {
	confirmed := w.relay.renewer.confirmed.Load()
	return slices.ContainsFunc(w.claims.all(), func(cl *activeClaim) bool { return cl.stage == stageStarted && cl.needsRenewal > confirmed })
}

// send tries to start a call for a claim, which can be nil. It reports whether dispatch should continue.
func (w *worker) send(cl *activeClaim) bool {
	if cl == nil {
		return false
	}
	c := w.calls.newCall(cl)
	if !w.enterGate(c) {
		w.calls.recycle(c)
		return false
	}
	avail, now := w.dest.availability, w.relay.now()
	p, retryAt := avail.acquire(w.mailbox.waker, cl.unsent, now)
	w.alarm.set(retryAt)
	if p.n == 0 {
		w.calls.recycle(c)
		return false
	}
	var resolved bool
	if p.isProbe() {
		resolved = w.selector.fillProbe(c, w.claims.all(), p, now)
	} else {
		resolved = w.selector.fill(c, p.n, w.calls.keyRun, w.calls.room(p.window, now), now)
	}
	avail.assign(w.mailbox.waker, p, c, now)
	if len(c.msgs) > 0 {
		w.claims.sent(c.claim)
		w.calls.start(w.sendCtx, c, w.relay.now())
		w.alarm.set(w.slow.moveCallsToBackground(now))
		return true
	}
	w.calls.recycle(c)
	switch {
	case resolved: // the successors of those records may be sendable
		w.claims.retryStalled()
		return true
	case p.early:
		return false
	case p.isProbe():
		w.claims.stallAll()
		return false
	case cl.waitsForRoom(): // a later claim would overtake those keys
		return false
	}
	w.claims.stall(cl)
	return w.claims.nextFresh() != nil
}
