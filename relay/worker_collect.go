package relay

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

// bypassStalls keeps slow messages from delaying other keys.
func (w *worker) bypassStalls() {
	if w.drain.canceled || w.late.reconciling() {
		return
	}
	now := w.relay.now()
	w.alarm.set(w.calls.reportSlow(now))
	w.alarm.set(w.slow.moveCallsToBackground(now))
	w.alarm.set(w.pace.check(now))
	if w.drain.draining && !w.drain.leaving {
		w.alarm.set(w.pace.handOver(w.drain.since, now))
	}
	for _, cl := range w.claims.heads() {
		if cl != nil {
			w.alarm.set(w.slow.detachSlow(cl, now))
		}
	}
}
