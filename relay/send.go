package relay

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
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
	k       *work
	msgs    []sink.Message
	at      []int32 // record of each message
	results []sink.Result
	flags   []atomic.Uint32

	left     atomic.Int64  // not reported yet
	bad      atomic.Int64  // reported as anything but Delivered
	accepted atomic.Uint32 // twice its use, and one more once the sink has said so
	fate     atomic.Int32
	stale    atomic.Bool // the sink was told to leave it
	dead     atomic.Bool // nobody listens any more

	ticket  ticket
	began   time.Duration
	through uint64 // delivered to the destination before
	seen    int    // results that were looked at
	seenBad int64
	sum     tally
	pass    pass          // through the gate
	loose   bool          // slow, and the next one does not wait for it
	again   bool          // of messages that were turned away before
	gen     atomic.Uint32 // counts its uses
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
	isOpen int32 = iota
	hasReturned
	isHung // given up because it did not return in time
)

// States of a flag, beside the use in its other bits.
const (
	flagNone uint32 = iota
	flagWriting
	flagSet
	flagSeen
	flagUse // the first bit of the use
)

// flag is a state in the use that a worker is at.
func (c *call) flag(state uint32) uint32 { return c.gen.Load()*flagUse | state }

// flag is a state in the use that a sink was given.
func (h *handle) flag(state uint32) uint32 { return h.gen*flagUse | state }

// maxCalls bounds the calls of one lease that are open at once and not yet slow, as
// retries beside slow messages make them.
const maxCalls = 16

// startRun is how many messages of a key a call begins with where the sink
// keeps no order over calls; see worker.adapt.
const startRun = 64

// send begins what calls of the sink may begin now. New and due events take
// turns.
func (w *worker) send() {
	if w.recall.on {
		w.endRecalled()
		return
	}
	for w.maySend() {
		a, b := w.nextFresh(), w.nextDue()
		if w.dueToSend {
			a, b = b, a
		}
		if !w.sendOf(a) && !w.sendOf(b) {
			return
		}
	}
}

// maySend reports whether another call may begin.
func (w *worker) maySend() bool {
	if w.pub.Err() != nil || w.away.Load() || w.dest.paused.Load() || len(w.calls) >= asideMost || !w.relay.keeper.fresh() {
		return false
	}
	if w.dest.leftAlone() {
		w.at(w.relay.now() + w.dest.SlowAfter)
		return false
	}
	quick, slow := 0, w.relay.now()-w.dest.SlowAfter
	for _, c := range w.calls {
		if c.began > slow {
			if quick++; quick >= maxCalls {
				return false
			}
		}
		if w.dest.inFlight {
			if !c.isAccepted() && c.fate.Load() == isOpen {
				return false
			}
		} else if c.waitedFor() {
			return false
		}
	}
	return true
}

// waitedFor reports whether the next call waits for this one: it has results
// to come, and not only of records that were set aside.
func (c *call) waitedFor() bool {
	if c.loose || c.seen == len(c.msgs) {
		return false
	}
	for j, i := range c.at {
		if c.flags[j].Load() != c.flag(flagSeen) && c.k.state[i] == out {
			return true
		}
	}
	return false
}

// nextFresh is the first claim of new events of which something may be sent.
// Later ones wait for it, so that no key is overtaken.
func (w *worker) nextFresh() *work {
	for _, k := range w.fresh {
		if k.stage == started && k.todo > 0 && k.stuck != w.turn {
			return k
		}
	}
	return nil
}

func (w *worker) nextDue() *work {
	if k := w.due; k != nil && k.stage == started && k.todo > 0 && k.stuck != w.turn {
		return k
	}
	return nil
}

// sendOf begins a call with records of a claim, if it can.
func (w *worker) sendOf(k *work) bool {
	if k == nil {
		return false
	}
	c := w.newCall(k)
	if !w.enters(c, k) {
		w.recycleCall(c)
		return false
	}
	passed := w.passed
	t, wait := w.dest.brk.take(w, k.todo)
	if t.n == 0 {
		if wait > 0 {
			w.at(w.relay.now() + wait)
		}
		w.recycleCall(c)
		return false
	}
	if t.state != CircuitClosed && t.n == 1 {
		k = w.chooseProbe(c)
	} else {
		w.choose(c, k, t.n)
	}
	c.ticket = w.dest.brk.unused(w, t, t.n-len(c.msgs))
	if len(c.msgs) == 0 {
		w.recycleCall(c)
		switch {
		case w.passed != passed: // there may be something to send behind those
			w.turn++
			return true
		case k == nil:
			return false
		}
		k.stuck = w.turn
		return w.nextFresh() != nil
	}
	w.dueToSend = k.claim.Kind == store.Fresh
	w.begin(c)
	return true
}

// enters takes a call through the gate. A claim that has to be alone has passed
// before it was started, unless the gate had to be given back since.
func (w *worker) enters(c *call, k *work) bool {
	g := w.relay.cfg.Gate
	if !k.claim.Alone {
		return g.enter(w, &c.pass, false)
	}
	if !k.alone.held && !w.couldSend() {
		g.leave(&k.alone)
		return false
	}
	return g.enter(w, &k.alone, true)
}

// yieldGate gives the gate back when the lease has run out while the store is
// away: the claim may be somebody else's by now, and keeps all others of the
// process waiting for a database that is not theirs. Not while a call has it.
func (w *worker) yieldGate() {
	for _, k := range w.inHand() {
		switch {
		case k.alone.held && !w.called(k):
			if left := w.relay.keeper.left(); left > 0 {
				w.at(w.relay.now() + left)
				continue
			}
		case k.alone.waits && k.stage >= started && !w.maySend():
		default:
			continue
		}
		w.relay.cfg.Gate.leave(&k.alone)
	}
}

// called reports whether a call with something of a claim is under way.
func (w *worker) called(k *work) bool {
	return slices.ContainsFunc(w.calls, func(c *call) bool { return c.k == k })
}

// choose puts up to n records of a claim into a call, in order. Where the next call
// waits for this one, those that had no answer or were turned away before go apart:
// nothing waits for them again.
func (w *worker) choose(c *call, k *work, n int) {
	run := w.run
	var count map[string]int
	if w.dest.inFlight {
		run = 0
	} else {
		count = map[string]int{}
	}
	i := k.from
	for ; i < len(k.state) && len(c.msgs) < n; i++ {
		if k.state[i] != todo {
			continue
		}
		key := k.rec(i).Key
		if key != "" && !w.sendable(k, i, key) {
			continue
		}
		if run > 0 && key != "" && count[key] >= run {
			continue
		}
		if !w.dest.inFlight && len(w.turned) > 0 {
			if again := w.turned[k.rec(i).Row].times > 0; len(c.msgs) == 0 {
				c.again = again
			} else if again != c.again {
				count[key] = run // nor what is behind it
				continue
			}
		}
		_, alone := w.hanging[k.rec(i).Row]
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
	for k.from < len(k.state) && k.state[k.from] != todo {
		k.from++
	}
}

// sendable reports whether a record's key is free.
func (w *worker) sendable(k *work, i int, key string) bool {
	if w.isHeld(k, i) {
		k.giveBack(i)
		return false
	}
	return w.parked[key] == nil
}

// put adds a record to a call, or finishes it and reports false if it is not to
// be sent.
func (w *worker) put(c *call, k *work, i int) bool {
	rec := k.rec(i)
	before, known := w.early[rec.Row]
	if before.delivered {
		w.passed++
		k.finish(i, store.Outcome{State: store.Published})
		k.receipts.add(before.receipt)
		return false
	}
	if rec.Starts >= w.relay.cfg.MaxStarts {
		w.passed++
		w.fail(k, i, sink.ClassWorkerDied, errWorkerDied)
		return false
	}
	if h, known := w.hanging[rec.Row]; known && h.alone && w.dest.hung.inVain(w.dest.brk.delivered.Load()) >= maxHung/2 {
		// Nothing got through since: the last places are for others, also for those that
		// were only sent with one that hangs, or their keys would wait for ever.
		w.passed++
		w.end1(k, i, w.waiting(k, i, w.dest.PublishTimeout, sink.ClassTimeout, errHung))
		return false
	}
	if problem := rec.Headers[header.Error]; problem != "" { // before Match, which would skip it unnoticed
		w.passed++
		w.fail(k, i, sink.ClassInvalid, errors.New("capture could not map this event: "+problem))
		return false
	}
	if m := w.dest.Match; m != nil && !m(rec) {
		w.passed++
		k.finish(i, store.Outcome{State: store.Published})
		w.tellEvent(rec, EventOutcome{Outcome: Skipped})
		return false
	}
	to := rec.Target
	if f := w.dest.To; f != nil && to == "" {
		var err error
		if to, err = f(rec); err != nil {
			w.passed++
			w.fail(k, i, sink.ClassNoTarget, err)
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
	if w.putOffByCircuit(k, i) {
		return false
	}
	k.set(i, out)
	c.msgs = append(c.msgs, sink.Message{Record: rec, To: to,
		Redelivery: k.claim.Redelivery || known || len(k.again) > 0 && k.again[i]})
	c.at = append(c.at, int32(i))
	return true
}

// chooseProbe puts one record into a call, of those that are the first of their key
// in hand: a different one each time, so that a message which no destination survives
// cannot stand for all, nor those that go to a part of it that is down. Events of a
// type mostly go to one place, so the types take turns. One that was turned away before
// others got through tells whether it is alone: each second time it comes first.
func (w *worker) chooseProbe(c *call) *work {
	type place struct {
		k *work
		i int
	}
	var places []place
	through := w.dest.brk.delivered.Load()
	if w.types == nil || through != w.typesAt || len(w.types) > 1000 {
		w.types, w.typesAt = map[eventType]int{}, through
	}
	least := [2]int{math.MaxInt}
	seen := map[string]bool{}
	for _, k := range append(slices.Clone(w.fresh), w.due) {
		if k == nil || k.stage != started || k.todo == 0 {
			continue
		}
		for i := k.from; i < len(k.state); i++ {
			if k.state[i] != todo {
				continue
			}
			rec := k.rec(i)
			if rec.Key != "" && (seen[rec.Key] || !w.sendable(k, i, rec.Key)) {
				continue
			}
			seen[rec.Key] = true
			a := w.turned[rec.Row]
			rank := [2]int{w.types[typeOf(rec)], a.times}
			if a.times > 0 && through > a.through && w.probes%2 == 0 {
				rank = [2]int{-1}
			}
			if _, hangs := w.hanging[rec.Row]; hangs {
				rank = [2]int{math.MaxInt - 1} // each such call stays for good
			}
			order := slices.Compare(rank[:], least[:])
			if order < 0 {
				least, places = rank, places[:0]
			}
			if order <= 0 {
				places = append(places, place{k, i})
			}
		}
	}
	rand.Shuffle(len(places), func(i, j int) { places[i], places[j] = places[j], places[i] })
	for _, p := range places {
		w.probes++
		w.types[typeOf(p.k.rec(p.i))]++
		c.k = p.k
		if w.put(c, p.k, p.i) {
			return p.k
		}
	}
	if len(places) == 0 {
		for _, k := range w.fresh {
			k.stuck = w.turn
		}
		if w.due != nil {
			w.due.stuck = w.turn
		}
	}
	return nil
}

// eventType is what destinations are mostly chosen by.
type eventType struct{ aggregate, event string }

func typeOf(r *outrider.Record) eventType { return eventType{r.AggregateType, r.Type} }

// begin hands a call to the sink, in a goroutine of its own.
func (w *worker) begin(c *call) {
	n, h := len(c.msgs), c.open(w.seen)
	c.began, c.through = w.relay.now(), w.dest.brk.delivered.Load()
	ctx, cancel := context.WithTimeout(w.pub, w.timeout(c.k))
	w.calls = append(w.calls, c)
	c.k.sent = true
	began := c.began // c is used anew once it has returned
	w.dest.calling.Add(1)
	go w.relay.keeper.cancelAtExpiry(ctx, cancel)
	go func() {
		w.dest.Sink.Publish(ctx, sink.Batch{Messages: c.msgs, Report: h.report, Accepted: h.accept, Stale: h.isStale, LeaseValid: w.relay.keeper.fresh})
		cancel()
		// All before the worker learns of it, which may let Run return.
		if f := w.relay.cfg.Hooks.Publish; f != nil {
			f(w.dest.Name, n, w.relay.now()-began)
		}
		w.dest.calling.Add(-1)
		if !c.fate.CompareAndSwap(isOpen, hasReturned) {
			w.dest.hung.returned()
		}
		w.poke()
	}()
}

// suspectTimeout bounds calls that nothing may be beside. What kills its process does
// so soon; what merely gets no answer is tried again like any other then.
const suspectTimeout = 5 * time.Second

// timeout is that of a call.
func (w *worker) timeout(k *work) time.Duration {
	if k.claim.Exclusive {
		return min(w.dest.PublishTimeout, suspectTimeout)
	}
	return w.dest.PublishTimeout
}

// open makes a call ready for the results of its messages.
func (c *call) open(known int64) *handle {
	n := len(c.msgs)
	c.results = slices.Grow(c.results[:0], n)[:n]
	clear(c.results)
	if cap(c.flags) < n {
		c.flags = make([]atomic.Uint32, max(n, 2*cap(c.flags)))
	}
	c.flags = c.flags[:n]
	for j := range c.flags {
		c.flags[j].Store(c.flag(flagNone))
	}
	c.left.Store(int64(n))
	return &handle{c, c.gen.Load(), c.flags, c.results, known}
}

// report is sink.Batch.Report.
func (h *handle) report(i int, r sink.Result) {
	c := h.c
	if c.dead.Load() {
		return
	}
	if !h.flags[i].CompareAndSwap(h.flag(flagNone), h.flag(flagWriting)) {
		c.w.brokenPromise("reported a message twice")
		return
	}
	if r.Status != sink.Delivered {
		var ok bool
		if r, ok = classed(r); !ok {
			c.w.brokenPromise("reported an unknown error class")
		}
	}
	h.results[i] = r
	h.flags[i].Store(h.flag(flagSet))
	if r.Status != sink.Delivered {
		c.bad.Add(1)
		c.w.failures.Add(1)
		c.w.poke()
	}
	if c.left.Add(-1) == 0 {
		c.w.poke()
	}
}

// accept is sink.Batch.Accepted.
func (h *handle) accept() {
	if h.c.accepted.CompareAndSwap(h.gen*2, h.gen*2+1) {
		h.c.w.poke()
	}
}

// isAccepted reports whether the sink has said that the next call may begin.
func (c *call) isAccepted() bool { return c.accepted.Load() == c.gen.Load()*2+1 }

// isStale is sink.Batch.Stale.
func (h *handle) isStale() bool {
	c := h.c
	if c.w.failures.Load() == h.known && !c.dead.Load() {
		return false
	}
	if c.gen.Load() == h.gen { // a use too late, it has a message kept that could wait
		c.stale.Store(true)
	}
	return true
}

// newCall takes a used call if there is one.
func (w *worker) newCall(k *work) *call {
	n := len(w.spareCalls)
	if n == 0 {
		return &call{w: w, k: k}
	}
	c := w.spareCalls[n-1]
	w.spareCalls = w.spareCalls[:n-1]
	c.k = k
	return c
}

// recycleCall keeps a call that has returned, with all its results, for later.
// One that a sink may still hold on to is not used again.
func (w *worker) recycleCall(c *call) {
	w.relay.cfg.Gate.leave(&c.pass)
	if len(w.spareCalls) >= w.relay.cfg.InFlightClaims {
		return
	}
	c.gen.Add(1)
	clear(c.msgs)
	clear(c.results)
	c.msgs, c.at, c.k = c.msgs[:0], c.at[:0], nil
	c.accepted.Store(c.gen.Load() * 2)
	c.fate.Store(isOpen)
	c.stale.Store(false)
	c.bad.Store(0)
	c.seen, c.seenBad, c.sum, c.ticket, c.loose, c.again = 0, 0, tally{}, ticket{}, false, false
	w.spareCalls = append(w.spareCalls, c)
}
