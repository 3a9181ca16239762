package relay

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/capture/header"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// call is one Publish. Results come in from any goroutine: one writes its
// place in results, then raises its flag; the worker reads flags only. A call is
// used again, and a sink that keeps no promise may still report to the use before:
// a flag says of which use it is, so that a look and the swap are one step.
type call struct {
	w       *worker
	claim   *activeClaim
	msgs    []sink.Message
	indexes []int32 // record of each message
	results []sink.Result
	slots   []atomic.Uint32

	unreported atomic.Int64  // not reported yet
	failed     atomic.Int64  // reported as anything but Delivered
	accepted   atomic.Uint32 // twice its use, and one more once the sink has said so
	status     atomic.Int32
	stale      atomic.Bool // the sink was told to leave it
	abandoned  atomic.Bool // nobody listens any more

	permit          permit
	began           time.Duration
	deliveredBefore uint64 // delivered to the destination before
	collected       int    // results that were looked at
	collectedFailed int64
	total           tally
	pass            gatePass      // through the gate
	background      bool          // slow, and the next one does not wait for it
	resend          bool          // of messages that were turned away before
	generation      atomic.Uint32 // counts its uses
}

// handle is what a sink has of a call: of this use of it.
type handle struct {
	c       *call
	gen     uint32
	flags   []atomic.Uint32
	results []sink.Result
	known   int64 // worker.failures that the choice of messages knew of
}

// What becomes of a call.
const (
	callRunning int32 = iota
	callReturned
	callHung // given up because it did not return in time
)

// States of a flag, beside the use in its other bits.
const (
	slotEmpty uint32 = iota
	slotWriting
	slotReported
	slotCollected
	slotStates // the first bit of the use
)

// flag is a state in the use that a worker is at.
func (c *call) slot(state uint32) uint32 { return c.generation.Load()*slotStates | state }

// flag is a state in the use that a sink was given.
func (h *handle) flag(state uint32) uint32 { return h.gen*slotStates | state }

// maxCalls bounds the calls of one lease that are open at once and not yet slow, as
// retries beside slow messages make them.
const maxCalls = 16

// startRun is how many messages of a key a call begins with where the sink
// keeps no order over calls; see worker.adapt.
const startRun = 64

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
	if w.sendCtx.Err() != nil || w.store.commitFailing.Load() || w.dest.paused.Load() || len(w.calls) >= asideMost || !w.relay.renewer.valid() {
		return false
	}
	if ok, retryAt := w.dest.availability.acceptsCalls(w.relay.now()); !ok {
		w.alarm.set(retryAt)
		return false
	}
	quick, slow := 0, w.relay.now()-w.dest.SlowAfter
	for _, c := range w.calls {
		if c.began > slow {
			if quick++; quick >= maxCalls {
				return false
			}
		}
		if w.dest.orderedInFlight {
			if !c.isAccepted() && c.status.Load() == callRunning {
				return false
			}
		} else if c.blocksNext() {
			return false
		}
	}
	return true
}

// waitedFor reports whether the next call waits for this one: it has results
// to come, and not only of records that were set aside.
func (c *call) blocksNext() bool {
	if c.background || c.collected == len(c.msgs) {
		return false
	}
	for j, i := range c.indexes {
		if c.slots[j].Load() != c.slot(slotCollected) && c.claim.state[i] == recInFlight {
			return true
		}
	}
	return false
}

// sendOf begins a call with records of a claim, if it can.
func (w *worker) sendOf(k *activeClaim) bool {
	if k == nil {
		return false
	}
	c := w.newCall(k)
	if !w.enters(c, k) {
		w.recycleCall(c)
		return false
	}
	passed := w.passed
	t, retryAt := w.dest.availability.acquire(w.mailbox.waker, k.unsent, w.relay.now())
	if t.n == 0 {
		w.alarm.set(retryAt)
		w.recycleCall(c)
		return false
	}
	if t.state != CircuitClosed && t.n == 1 {
		k = w.chooseProbe(c)
	} else {
		w.choose(c, k, t.n)
	}
	w.dest.availability.assign(w.mailbox.waker, t, c)
	if len(c.msgs) == 0 {
		w.recycleCall(c)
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
	w.begin(c)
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
		case k.pass.held && !w.called(k):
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

// called reports whether a call with something of a claim is under way.
func (w *worker) called(k *activeClaim) bool {
	return slices.ContainsFunc(w.calls, func(c *call) bool { return c.claim == k })
}

// choose puts up to n records of a claim into a call, in order. Where the next call
// waits for this one, those that had no answer or were turned away before go apart:
// nothing waits for them again.
func (w *worker) choose(c *call, k *activeClaim, n int) {
	run := w.keyRun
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

// begin hands a call to the sink, in a goroutine of its own.
func (w *worker) begin(c *call) {
	n, h := len(c.msgs), c.open(w.seen)
	c.began, c.deliveredBefore = w.relay.now(), w.dest.availability.delivered()
	ctx, cancel := context.WithTimeout(w.sendCtx, w.timeout(c.claim))
	w.calls = append(w.calls, c)
	began := c.began // c is used anew once it has returned
	w.dest.publishing.Add(1)
	go w.relay.renewer.cancelAtExpiry(ctx, cancel)
	go func() {
		w.dest.Sink.Publish(ctx, sink.Batch{Messages: c.msgs, Report: h.report, Accepted: h.accept, Stale: h.isStale, LeaseValid: w.relay.renewer.valid})
		cancel()
		// All before the worker learns of it, which may let Run return.
		if f := w.relay.cfg.Hooks.Publish; f != nil {
			f(w.dest.Name, n, w.relay.now()-began)
		}
		w.dest.publishing.Add(-1)
		if !c.status.CompareAndSwap(callRunning, callReturned) {
			w.dest.availability.hungCallReturned()
		}
		w.mailbox.waker.signal()
	}()
}

// suspectTimeout bounds calls that nothing may be beside. What kills its process does
// so soon; what merely gets no answer is tried again like any other then.
const recoveryTimeout = 5 * time.Second

// timeout is that of a call.
func (w *worker) timeout(k *activeClaim) time.Duration {
	if k.claim.Exclusive {
		return min(w.dest.PublishTimeout, recoveryTimeout)
	}
	return w.dest.PublishTimeout
}

// open makes a call ready for the results of its messages.
func (c *call) open(known int64) *handle {
	n := len(c.msgs)
	c.results = slices.Grow(c.results[:0], n)[:n]
	clear(c.results)
	if cap(c.slots) < n {
		c.slots = make([]atomic.Uint32, max(n, 2*cap(c.slots)))
	}
	c.slots = c.slots[:n]
	for j := range c.slots {
		c.slots[j].Store(c.slot(slotEmpty))
	}
	c.unreported.Store(int64(n))
	return &handle{c, c.generation.Load(), c.slots, c.results, known}
}

// report is sink.Batch.Report.
func (h *handle) report(i int, r sink.Result) {
	c := h.c
	if c.abandoned.Load() {
		return
	}
	if !h.flags[i].CompareAndSwap(h.flag(slotEmpty), h.flag(slotWriting)) {
		c.w.dest.sinkFault("reported a message twice")
		return
	}
	if r.Status != sink.Delivered {
		var ok bool
		if r, ok = withKnownClass(r); !ok {
			c.w.dest.sinkFault("reported an unknown error class")
		}
	}
	h.results[i] = r
	h.flags[i].Store(h.flag(slotReported))
	if r.Status != sink.Delivered {
		c.failed.Add(1)
		c.w.failures.Add(1)
		c.w.mailbox.waker.signal()
	}
	if c.unreported.Add(-1) == 0 {
		c.w.mailbox.waker.signal()
	}
}

// accept is sink.Batch.Accepted.
func (h *handle) accept() {
	if h.c.accepted.CompareAndSwap(h.gen*2, h.gen*2+1) {
		h.c.w.mailbox.waker.signal()
	}
}

// isAccepted reports whether the sink has said that the next call may begin.
func (c *call) isAccepted() bool { return c.accepted.Load() == c.generation.Load()*2+1 }

// isStale is sink.Batch.Stale.
func (h *handle) isStale() bool {
	c := h.c
	if c.w.failures.Load() == h.known && !c.abandoned.Load() {
		return false
	}
	if c.generation.Load() == h.gen { // a use too late, it has a message kept that could wait
		c.stale.Store(true)
	}
	return true
}

// newCall takes a used call if there is one.
func (w *worker) newCall(k *activeClaim) *call {
	n := len(w.spareCalls)
	if n == 0 {
		return &call{w: w, claim: k}
	}
	c := w.spareCalls[n-1]
	w.spareCalls = w.spareCalls[:n-1]
	c.claim = k
	return c
}

// recycleCall keeps a call that has returned, with all its results, for later.
// One that a sink may still hold on to is not used again.
func (w *worker) recycleCall(c *call) {
	w.relay.cfg.Gate.leave(&c.pass)
	if len(w.spareCalls) >= w.relay.cfg.InFlightClaims {
		return
	}
	c.generation.Add(1)
	clear(c.msgs)
	clear(c.results)
	c.msgs, c.indexes, c.claim = c.msgs[:0], c.indexes[:0], nil
	c.accepted.Store(c.generation.Load() * 2)
	c.status.Store(callRunning)
	c.stale.Store(false)
	c.failed.Store(0)
	c.collected, c.collectedFailed, c.total, c.permit, c.background, c.resend = 0, 0, tally{}, permit{}, false, false
	w.spareCalls = append(w.spareCalls, c)
}

// record returns the claimed record of message j.
func (c *call) record(j int) *outrider.Record { return c.claim.record(int(c.indexes[j])) }

// collectAll marks all results as collected. All must have been reported.
func (c *call) collectAll() { c.collected = len(c.msgs) }

// collectReported returns the indexes of the newly reported results.
func (c *call) collectReported() []int { return c.collect(slotReported) }

// collectMissing returns the indexes of the messages without a report, and refuses later reports.
func (c *call) collectMissing() []int { return c.collect(slotEmpty) }

func (c *call) collect(state uint32) (indexes []int) {
	from, to := c.slot(state), c.slot(slotCollected)
	for j := range c.slots {
		if c.slots[j].Load() == from && c.slots[j].CompareAndSwap(from, to) {
			indexes = append(indexes, j)
		}
	}
	c.collected += len(indexes)
	return indexes
}
