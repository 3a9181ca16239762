package relay

// A suspected poison message (store.Claim.Alone) holds the Gate exclusively, which stops
// every relay in the process. Its claim therefore holds or queues for the gate only while it
// could be sent.

// mayStart reports whether a commit may start a fetched claim. For a suspect, it acquires the gate.
func (w *worker) mayStart(cl *activeClaim, c *commit) bool {
	compatible := w.claims.compatible(cl, c.starts)
	if !cl.claim.Alone {
		return compatible
	}
	if !compatible || !w.couldSend() {
		w.relay.cfg.Gate.leave(&cl.pass)
		return false
	}
	return w.relay.cfg.Gate.enter(w.mailbox.waker, &cl.pass, true)
}

// enterGate acquires the gate for a call. A suspect holds it already, unless it had to yield.
func (w *worker) enterGate(c *call) bool {
	gate, cl := w.relay.cfg.Gate, c.claim
	if !cl.claim.Alone {
		return gate.enter(w.mailbox.waker, &c.pass, false)
	}
	if !cl.pass.held && !w.couldSend() {
		gate.leave(&cl.pass)
		return false
	}
	return gate.enter(w.mailbox.waker, &cl.pass, true)
}

// couldSend reports whether the destination would take a message now.
func (w *worker) couldSend() bool {
	ok, retryAt := w.dest.availability.couldSend(w.mailbox.waker, w.relay.now())
	w.alarm.set(retryAt)
	return ok
}

// yieldGate releases the gate if the lease has expired and no call is using it. Other relays
// would otherwise wait for a database that they do not use. It also withdraws the request of
// a started suspect that cannot be sent.
func (w *worker) yieldGate() {
	for _, cl := range w.claims.all() {
		switch {
		case cl.pass.held && !w.calls.uses(cl):
			if left := w.relay.renewer.untilTTL(); left > 0 {
				w.alarm.set(w.relay.now() + left)
			} else {
				w.relay.cfg.Gate.leave(&cl.pass)
			}
		case cl.pass.queued && cl.stage >= stageStarted && !w.maySend():
			w.relay.cfg.Gate.leave(&cl.pass)
		}
	}
}

// endIsolation lets other claims start beside a crash-recovery batch whose calls have outlasted isolationTime.
// Those calls continue until their own timeout, because a healthy receiver can be that slow. The batch must have
// had its first settlement, after which a crash no longer counts against its records.
func (w *worker) endIsolation() {
	for _, cl := range w.claims.detached {
		if !cl.exclusive() {
			continue
		}
		if at := cl.firstSent + isolationTime; w.relay.now() < at {
			w.alarm.set(at)
			continue
		}
		cl.released = true
		w.relay.cfg.Gate.leave(&cl.pass)
		w.calls.leaveGate(cl)
	}
}

// leaveGateQueue withdraws the requests of suspects while no claim can be started.
func (w *worker) leaveGateQueue() {
	for _, cl := range w.claims.all() {
		if cl.claim.Alone && cl.stage == stageFetched {
			w.relay.cfg.Gate.leave(&cl.pass)
		}
	}
}
