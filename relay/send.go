package relay

import (
	"errors"

	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// send begins what calls of the sink may begin now. New and due events take
// turns.
func (w *worker) send() {
	if w.late.reconciling() {
		w.resolver.reconcile(w.claims.all())
		return
	}
	for w.maySend() {
		a, b := w.claims.nextToSend()
		if !w.sendOf(a) && !w.sendOf(b) {
			return
		}
	}
}

// maySend reports whether another call may begin.
func (w *worker) maySend() bool {
	if w.sendCtx.Err() != nil || w.store.commitFailing.Load() || w.dest.paused.Load() || !w.relay.renewer.valid() {
		return false
	}
	ok, retryAt := w.calls.hasCapacity(w.relay.now())
	w.alarm.set(retryAt)
	return ok
}

// sendOf begins a call with records of a claim, if it can.
func (w *worker) sendOf(k *activeClaim) bool {
	if k == nil {
		return false
	}
	c := w.calls.newCall(k)
	if !w.enters(c, k) {
		w.calls.recycle(c)
		return false
	}
	passed := w.passed
	t, retryAt := w.dest.availability.acquire(w.mailbox.waker, k.unsent, w.relay.now())
	if t.n == 0 {
		w.alarm.set(retryAt)
		w.calls.recycle(c)
		return false
	}
	if t.state != CircuitClosed && t.n == 1 {
		k = w.chooseProbe(c)
	} else {
		w.choose(c, k, t.n)
	}
	w.dest.availability.assign(w.mailbox.waker, t, c)
	if len(c.msgs) == 0 {
		w.calls.recycle(c)
		switch {
		case w.passed != passed: // there may be something to send behind those
			w.claims.retryStalled()
			return true
		case k == nil:
			return false
		}
		w.claims.stall(k)
		return w.claims.nextFresh() != nil
	}
	w.claims.sent(k)
	w.calls.start(w.sendCtx, c, w.relay.now())
	return true
}

// enters takes a call through the gate. A claim that has to be alone has passed
// before it was started, unless the gate had to be given back since.
func (w *worker) enters(c *call, k *activeClaim) bool {
	g := w.relay.cfg.Gate
	if !k.claim.Alone {
		return g.enter(w.mailbox.waker, &c.pass, false)
	}
	if !k.pass.held && !w.couldSend() {
		g.leave(&k.pass)
		return false
	}
	return g.enter(w.mailbox.waker, &k.pass, true)
}

// yieldGate gives the gate back when the lease has run out while the store is
// away: the claim may be somebody else's by now, and keeps all others of the
// process waiting for a database that is not theirs. Not while a call has it.
func (w *worker) yieldGate() {
	for _, k := range w.claims.all() {
		switch {
		case k.pass.held && !w.calls.uses(k):
			if left := w.relay.renewer.untilTTL(); left > 0 {
				w.alarm.set(w.relay.now() + left)
				continue
			}
		case k.pass.queued && k.stage >= stageStarted && !w.maySend():
		default:
			continue
		}
		w.relay.cfg.Gate.leave(&k.pass)
	}
}

// choose puts up to n records of a claim into a call, in order. Where the next call
// waits for this one, those that had no answer or were turned away before go apart:
// nothing waits for them again.
func (w *worker) choose(c *call, k *activeClaim, n int) {
	run := w.calls.keyRun
	var count map[string]int
	if w.dest.orderedInFlight {
		run = 0
	} else {
		count = map[string]int{}
	}
	i := k.firstUnsent
	for ; i < len(k.state) && len(c.msgs) < n; i++ {
		if k.state[i] != recUnsent {
			continue
		}
		key := k.record(i).Key
		if key != "" && !w.keys.admit(k, i) {
			continue
		}
		if run > 0 && key != "" && count[key] >= run {
			continue
		}
		if !w.dest.orderedInFlight && w.history.hasStreaks() {
			if again := w.history.streak(k.record(i).Row).count > 0; len(c.msgs) == 0 {
				c.resend = again
			} else if again != c.resend {
				count[key] = run // nor what is behind it
				continue
			}
		}
		alone := w.history.hasHung(k.record(i).Row)
		if alone && len(c.msgs) > 0 {
			break
		}
		if w.put(c, k, i) && run > 0 {
			count[key]++
		}
		if alone && len(c.msgs) > 0 {
			break
		}
	}
	for k.firstUnsent < len(k.state) && k.state[k.firstUnsent] != recUnsent {
		k.firstUnsent++
	}
}

// put adds a record to a call, or finishes it and reports false if it is not to
// be sent.
func (w *worker) put(c *call, k *activeClaim, i int) bool {
	rec := k.record(i)
	if w.late.apply(k, i) {
		w.passed++
		return false
	}
	if rec.Starts >= w.relay.cfg.MaxStarts {
		w.passed++
		w.resolver.fail(k, i, sink.ClassWorkerDied, errWorkerDied)
		return false
	}
	if w.history.hasHungAlone(rec.Row) && w.dest.availability.nearHungLimit() {
		// Nothing got through since: the last places are for others, also for those that
		// were only sent with one that hangs, or their keys would wait for ever.
		w.passed++
		w.resolver.deferRecord(k, i, w.dest.PublishTimeout, sink.ClassTimeout, errCallHung)
		return false
	}
	if problem := rec.Headers[header.Error]; problem != "" { // before Match, which would skip it unnoticed
		w.passed++
		w.resolver.fail(k, i, sink.ClassInvalid, errors.New("capture could not map this event: "+problem))
		return false
	}
	if m := w.dest.Match; m != nil && !m(rec) {
		w.passed++
		k.setOutcome(i, store.Outcome{State: store.Published})
		w.dest.reportEvent(rec, EventOutcome{Outcome: Skipped})
		return false
	}
	to := rec.Target
	if f := w.dest.To; f != nil && to == "" {
		var err error
		if to, err = f(rec); err != nil {
			w.passed++
			w.resolver.fail(k, i, sink.ClassNoTarget, err)
			return false
		}
	}
	if validate := w.dest.Validate; validate != nil {
		var err error
		if rec, err = validate(rec, to); err != nil {
			w.refuse(k, i, err)
			return false
		}
	}
	delay, probe, cause := w.dest.availability.admitRecord(k.record(i), w.relay.now())
	if delay != 0 {
		w.passed++
		w.resolver.deferRecord(k, i, delay, sink.ClassUnreachable, cause)
		return false
	}
	if probe {
		w.keys.pause(k.record(i).Key, w.relay.now())
	}
	k.setState(i, recInFlight)
	c.msgs = append(c.msgs, sink.Message{Record: rec, To: to,
		Redelivery: k.claim.Redelivery || w.late.mayHaveArrived(k.record(i).Row) || len(k.redelivery) > 0 && k.redelivery[i]})
	c.indexes = append(c.indexes, int32(i))
	return true
}

// chooseProbe puts one record into a call.
func (w *worker) chooseProbe(c *call) *activeClaim {
	candidates := w.probes.candidates(w.claims.all(), w.dest.availability.delivered())
	for _, ref := range candidates {
		w.probes.chosen(ref.claim.record(ref.index))
		c.claim = ref.claim
		if w.put(c, ref.claim, ref.index) {
			return ref.claim
		}
	}
	if len(candidates) == 0 {
		w.claims.stallAll()
	}
	return nil
}
