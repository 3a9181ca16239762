package relay

import (
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

var (
	errWorkerDied  = errors.New("the relay crashed repeatedly while delivering this event in isolation")
	errDeferred    = errors.New("the destination or this event's target is unavailable")
	errNotReported = errors.New("the sink reported no result for the message")
	errCallHung    = errors.New("the sink's Publish call for this message did not return")
	errAlwaysHangs = errors.New("the sink's Publish call hangs repeatedly on this message")
)

// releaseAfter is the number of uncounted failures after which an event without a
// response waits in the store between attempts instead of staying claimed. There an
// operator can see its error and skip it. An event that is throttled or cannot be
// sent stays claimed for longer, so that a short outage writes nothing to the store.
const releaseAfter = 2

// judge decides what one result means for its record. Costs: what was refused,
// was not sent, was throttled or fell into an outage has none; Retry costs an
// attempt; an unknown end costs one only if others got through meanwhile,
// because else it speaks of the destination and not of the message.
func (w *worker) judge(c *call, j int, f assessment) {
	k, i, r := c.claim, int(c.indexes[j]), &c.results[j]
	key := k.record(i).Key
	if k.state[i] == recReturnedInFlight {
		k.state[i] = recReturned // as the store has been told already
		w.recordLate(k, i, r, !w.keys.followsFailure(k, i), w.relay.now())
		return
	}
	if key != "" && k.state[i] == recInFlight && w.overtook(k, i, key, r) {
		return
	}
	if r.Status == sink.Delivered {
		k.setOutcome(i, store.Outcome{State: store.Published})
		k.receipts.add(r.Receipt)
		return
	}
	w.keys.pauseAfterFailure(k, i, w.relay.now())
	f, failures := w.dest.availability.assessRecord(f, k.record(i), r, w.history.streak(k.record(i).Row), w.relay.now())
	switch r.Status {
	case sink.Reject:
		w.count(c, k, i)
		w.fail(k, i, r.Class, r.Err)
	case sink.Retry:
		w.judgeRetry(c, k, i, r, f, failures)
	case sink.NotSent:
		w.judgeNotSent(c, k, i, r, f, failures)
	default:
		k.redelivery[i] = true
		switch {
		case w.drain.canceled, f.partial && !f.othersDelivered, k.claim.Exclusive,
			r.Err == errCallHung && len(c.msgs) == 1: //nolint:errorlint // it is that one; others go first, and tell whether it is the message
			w.wait(k, i, r)
		case w.relay.renewer.untilExpiry() <= 0: // the relay canceled the call
			w.keep(k, i, r)
		case (f.down || !f.othersDelivered) && failures >= releaseAfter:
			w.wait(k, i, r)
		case f.down || !f.othersDelivered:
			w.keep(k, i, r) // a few of these in a row open the breaker
		case r.Class == sink.ClassUnreachable && w.history.streak(k.record(i).Row).count == 1:
			w.keep(k, i, r) // an outage begins so, though others of the call got through; what breaks connections does so again
		default:
			w.count(c, k, i)
			w.failed(k, i, r)
		}
	}
}

// overtook deals with results behind a failure of the same key. Where the
// relay has the key back, the record goes back too, whatever the sink has made
// of it: one that was delivered all the same is delivered again, in its place.
func (w *worker) overtook(k *activeClaim, i int, key string, r *sink.Result) bool {
	h, parked := w.keys.blockOf(k, i), w.keys.followsFailure(k, i)
	held := h != nil
	if !held && !parked {
		return false
	}
	switch {
	case r.Status == sink.Delivered && !parked && h.slow: // behind one that took long, not one that failed
	case r.Status == sink.Delivered:
		w.dest.sinkFault("delivered a message after an earlier message with the same key failed")
	case r.Status == sink.NotSent:
	default:
		k.redelivery[i] = true
	}
	switch {
	case held:
		w.recordLate(k, i, r, !parked && h.slow, w.relay.now())
		k.returnToStore(i)
	case r.Status == sink.Delivered || r.Status == sink.NotSent:
		k.setState(i, recUnsent)
	default:
		return false // it has failed by itself
	}
	return true
}

// judgeRetry is judge for a refusal that may pass.
func (w *worker) judgeRetry(c *call, k *activeClaim, i int, r *sink.Result, f assessment, failures int) {
	switch {
	case unavailable(r) && failures >= patience: // see releaseAfter
		w.wait(k, i, r)
	case unavailable(r) && f.keepClaimed && !w.drain.canceled:
		w.keep(k, i, r)
	case unavailable(r):
		w.wait(k, i, r)
	default:
		w.count(c, k, i)
		p := w.dest.retryOf(k.record(i))
		if r.RetryAfter == 0 && k.state[i] == recInFlight && !w.drain.canceled && k.attempts(i) <= p.Immediate && k.attempts(i) < p.MaxAttempts {
			k.setState(i, recUnsent)
			return
		}
		w.failed(k, i, r)
	}
}

// judgeNotSent is judge for what has not left.
func (w *worker) judgeNotSent(c *call, k *activeClaim, i int, r *sink.Result, f assessment, failures int) {
	switch {
	case f.down && r.Class != sink.ClassHeld && failures >= patience: // see releaseAfter
		w.wait(k, i, r)
	case (f.down || f.keepClaimed && unavailable(r)) && !w.drain.canceled:
		w.keep(k, i, r)
	case r.Class == sink.ClassHeld && (c.stale.Load() || errors.Is(r.Err, sink.ErrLeaseExpired) || w.puzzled(k, i)):
		w.keep(k, i, r)
	case r.Class == sink.ClassStopped && !w.drain.canceled && !k.claim.Exclusive:
		w.keep(k, i, r) // the call's time was over
	default:
		w.wait(k, i, r)
	}
}

// puzzled reports whether a message that the sink holds back for a reason of
// its own, such as to send it without its neighbours, is offered again at once.
func (w *worker) puzzled(k *activeClaim, i int) bool {
	k.reoffers[i]++
	return k.reoffers[i] <= 3 && !w.drain.canceled
}

// keep has a message sent again, in its place, as soon as the destination can.
func (w *worker) keep(k *activeClaim, i int, r *sink.Result) {
	if k.state[i] != recInFlight {
		w.wait(k, i, r)
		return
	}
	k.setState(i, recUnsent)
}

// wait has a message tried again later, at no cost.
func (w *worker) wait(k *activeClaim, i int, r *sink.Result) {
	due := time.Duration(0)
	if !w.drain.canceled {
		due = w.later(k, i, r)
	}
	w.end1(k, i, k.waiting(i, due, r.Class, r.Err))
}

// count counts an attempt that has failed.
func (w *worker) count(c *call, k *activeClaim, i int) {
	t := k.cost[i]
	k.cost[i] = attemptCost{t.count + 1, t.took + w.relay.now() - c.began}
}

// failed is what follows a counted failure: another try later, or the end.
func (w *worker) failed(k *activeClaim, i int, r *sink.Result) {
	p, n := w.dest.retryOf(k.record(i)), k.attempts(i)
	if n >= p.MaxAttempts {
		w.fail(k, i, r.Class, r.Err)
		return
	}
	if p.MaxAge > 0 && k.waited(i) >= p.MaxAge {
		w.fail(k, i, sink.ClassExpired, fmt.Errorf("retried for longer than %v; last error: %s: %w", p.MaxAge, r.Class, r.Err))
		return
	}
	o := k.waiting(i, p.after(n-p.Immediate, r.RetryAfter), r.Class, r.Err)
	o.Waited = longer(o.Waited, o.Due)
	w.relay.failureLog.retrying(w.dest, k.record(i), r.Class, r.Err, n)
	w.end1(k, i, o)
}

// fail gives a message up.
func (w *worker) fail(k *activeClaim, i int, class sink.Class, err error) {
	w.history.endStreak(k.record(i).Row)
	o := store.Outcome{State: store.Failed, Attempts: k.attempts(i), Waited: k.waited(i), Class: string(class), Message: errorText(err)}
	o.Free = w.dest.Order == Skip && !w.dest.needsDeadLetter(&o) // else see sendLetters
	w.end1(k, i, o)
}

// end1 ends a record with an outcome that may hold its key back.
func (w *worker) end1(k *activeClaim, i int, o store.Outcome) {
	was := k.state[i]
	if was == recDetached {
		w.late.invalidateAfter(k, i)
	}
	k.setOutcome(i, o)
	if was != recDetached && !(o.State == store.Failed && o.Free) {
		w.keys.block(k, i)
	}
}
