package relay

import "time"

// collect turns the results of sink calls into outcomes.
func (w *worker) collect() {
	w.alarm.set(w.calls.collect(w.relay.now(), w.collectCall))
}

func (w *worker) collectCall(c *call, p callProgress) {
	now := w.relay.now()
	if p == progressAllDelivered && !w.resolver.needsEachResult() {
		w.resolver.applyAllDelivered(c, now)
		w.claims.retryStalled()
		return
	}
	rc := resultContext{now: now, canceled: w.drain.canceled, leaseExpired: w.relay.renewer.untilExpiry() <= 0}
	if w.resolver.applyResults(c, p == progressMissing, rc) {
		w.keys.resumeIdle(w.calls.keysInFlight)
		w.claims.retryStalled()
	}
}

// bypassStalls keeps slow messages and unavailable targets from delaying other keys.
func (w *worker) bypassStalls() {
	if w.drain.canceled || w.late.reconciling() {
		return
	}
	now := w.relay.now()
	w.alarm.set(w.calls.reportSlow(now))
	w.alarm.set(w.slow.moveCallsToBackground(now))
	w.alarm.set(w.pace.check(now))
	for _, cl := range w.claims.heads() {
		if cl != nil {
			w.deferDuringOutage(cl, now)
			w.alarm.set(w.slow.detachSlow(cl, now))
		}
	}
}

// deferDuringOutage returns a claim's unsent records to the store if the probe policy needs other candidates.
func (w *worker) deferDuringOutage(cl *activeClaim, now time.Duration) {
	avail := w.dest.availability
	if cl.stage != stageStarted || cl.unsent == 0 || cl.unresolved != cl.unsent || !avail.onlyProbing() {
		return
	}
	canClaimMore := !w.drain.draining && !w.fetches.freshNeedsSettlement() && w.claims.canStartFresh()
	if w.probes.shouldDefer(cl, canClaimMore, avail.delivered()) {
		w.resolver.deferUnsent(cl, now)
	}
}
