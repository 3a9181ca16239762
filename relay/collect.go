package relay

import (
	"slices"
	"time"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// collect takes over the results that have come in.
func (w *worker) collect() {
	// Read before the flags: a failure counted here has its flag up.
	failures := w.failures.Load()
	for _, c := range w.calls {
		w.collectCall(c)
	}
	w.seen = failures
	w.calls = slices.DeleteFunc(w.calls, func(c *call) bool {
		if c.collected < len(c.msgs) || c.status.Load() == callRunning {
			w.alarm.set(w.hangsAt(c))
			return false
		}
		w.endCall(c)
		w.adapt(c)
		if c.unreported.Load() == 0 && c.status.Load() == callReturned {
			w.recycleCall(c)
		}
		return true
	})
}

// endCall lets go of what a call had.
func (w *worker) endCall(c *call) {
	w.dest.availability.callFinished(w.mailbox.waker, c, w.relay.now())
	w.relay.cfg.Gate.leave(&c.pass)
}

// hangsAt is when a call that has not returned is given up. The sink has been
// told long before, by the call's context.
func (w *worker) hangsAt(c *call) time.Duration {
	return c.began + w.dest.PublishTimeout + w.relay.cfg.SettleTimeout
}

// collectCall looks at a call if there is reason to: all is in, something has
// failed, or it has ended.
func (w *worker) collectCall(c *call) {
	returned, left, bad := c.status.Load() != callRunning, c.unreported.Load(), c.failed.Load()
	if !returned && w.relay.now() >= w.hangsAt(c) {
		w.dest.availability.callHung(c, w.relay.now())
		if c.status.CompareAndSwap(callRunning, callHung) {
			c.abandoned.Store(true)
			w.dest.sinkFault("Publish did not return after its context was canceled")
		} else {
			w.dest.availability.hungCallReturned()
		}
		returned = true
	}
	if c.collected == len(c.msgs) || !returned && left > 0 && bad == c.collectedFailed && !w.overdue(c) {
		return
	}
	c.collectedFailed = bad
	if left == 0 && bad == 0 && c.collected == 0 && !w.resolver.needsEachResult() {
		w.resolver.applyAllDelivered(c, w.relay.now())
		w.claims.retryStalled()
		return
	}
	w.takeResults(c, returned && left > 0)
}

// eventOutcome is a stored outcome as hooks are told of it.
func eventOutcome(o *store.Outcome) EventOutcome {
	e := EventOutcome{Outcome: Retried, Class: sink.Class(o.Class)}
	if o.State == store.Failed {
		e.Outcome = Failed
	}
	return e
}

// adapt finds how many messages of a key a call should hold where the next
// call waits for it: long runs are fast where the destination is, but hold up
// other keys where it is slow.
func (w *worker) adapt(c *call) {
	if w.dest.orderedInFlight || !w.dest.ordered || c.total.delivered == 0 {
		return
	}
	switch took := w.relay.now() - c.began; {
	case took > w.dest.SlowAfter/2:
		w.keyRun = max(1, w.keyRun/2)
	case took < w.dest.SlowAfter/8 && w.keyRun < w.relay.cfg.MaxRecords:
		w.keyRun *= 2
	}
}

// takeResults looks at all results of a call that are there.
func (w *worker) takeResults(c *call, ended bool) {
	rc := resultContext{now: w.relay.now(), canceled: w.drain.canceled, leaseExpired: w.relay.renewer.untilExpiry() <= 0}
	if w.resolver.applyResults(c, ended, rc) {
		w.keys.resumeIdle(w.keysInFlight)
		w.claims.retryStalled()
	}
}
