package relay

import (
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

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

// eventOutcome is a stored outcome as hooks are told of it.
func eventOutcome(o *store.Outcome) EventOutcome {
	e := EventOutcome{Outcome: Retried, Class: sink.Class(o.Class)}
	if o.State == store.Failed {
		e.Outcome = Failed
	}
	return e
}
