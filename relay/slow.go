package relay

import (
	"math"
	"time"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// Bounds of what is set aside. Slow messages are exceptions in the store, so
// when nothing gets through at all, which is an outage that nobody has noticed
// yet, hardly any are made.
const (
	asideFew  = 16  // of one claim, or a tenth of it
	asideDark = 32  // of a lease, while nothing gets through
	asideMost = 512 // of a lease
)

// setAside settles claims without the few messages that are slow, so that they
// hold up no key but their own.
func (w *worker) setAside() {
	if w.drain.canceled || w.late.reconciling() { // a recall ends what it has read by itself
		return
	}
	for _, c := range w.calls {
		if at := c.began + w.dest.SlowAfter; w.relay.now() < at {
			w.alarm.set(at)
		} else {
			w.dest.availability.callSlow(c)
		}
	}
	if !w.dest.orderedInFlight {
		w.loosen()
	}
	for _, k := range w.claims.heads() {
		if k != nil {
			w.setAsideOf(k)
		}
	}
}

// loosen lets the next call begin beside one of which only a few messages are
// slow, with other keys than theirs.
func (w *worker) loosen() {
	for _, c := range w.calls {
		if c.background || c.collected == len(c.msgs) {
			continue
		}
		if at := c.began + w.dest.SlowAfter; w.relay.now() < at && !c.resend {
			w.alarm.set(at)
			continue
		}
		if !c.resend && !w.few(c.claim, len(c.msgs)-c.collected, len(c.msgs), c.began, c.deliveredBefore) {
			w.alarm.set(w.relay.now() + w.dest.SlowAfter/4)
			continue
		}
		c.background = true
		for i := range c.outstandingRecords() {
			w.keys.pause(c.claim.record(i).Key, w.relay.now())
		}
		w.keys.resumeIdle(w.keysInFlight)
		w.claims.retryStalled()
	}
}

func (w *worker) setAsideOf(k *activeClaim) {
	w.makeRoom(k)
	if k.stage != stageStarted || k.unresolved == 0 {
		return
	}
	if k.unresolved == k.unsent {
		w.putOffParked(k)
		return
	}
	began, through := w.oldestCall(k)
	if began == 0 {
		return
	}
	if at := began + w.dest.SlowAfter; w.relay.now() < at {
		w.alarm.set(at)
		return
	}
	if !w.fewAreSlow(k, began, through) {
		w.alarm.set(w.relay.now() + w.dest.SlowAfter/4)
		return
	}
	w.putAside(k)
}

// putOffParked ends a Due claim of which nothing is left but keys that wait for the
// sink to let go of them, as it may take long about: other keys' claims come behind.
func (w *worker) putOffParked(k *activeClaim) {
	if k.claim.Kind != store.Due {
		return
	}
	for i, s := range k.state {
		if s != recUnsent {
			continue
		}
		since, paused := w.keys.pausedSince(k.record(i).Key)
		if !paused {
			return
		}
		if at := since + w.dest.SlowAfter; w.relay.now() < at {
			w.alarm.set(at)
			return
		}
	}
	for i, s := range k.state {
		switch {
		case s != recUnsent:
		case w.keys.isBlocked(k, i):
			k.returnToStore(i)
		default:
			w.end1(k, i, k.waiting(i, w.dest.SlowAfter, sink.ClassHeld, nil))
		}
	}
}

// oldestCall is when the longest of the claim's open calls began, or 0 while
// one of them may still be handed over.
func (w *worker) oldestCall(k *activeClaim) (began time.Duration, through uint64) {
	for _, c := range w.calls {
		if c.claim == k && c.collected < len(c.msgs) && (began == 0 || c.began < began) {
			began, through = c.began, c.deliveredBefore
		}
	}
	return began, through
}

// overdue reports whether a call has results to be looked at because it is
// slow.
func (w *worker) overdue(c *call) bool {
	return w.relay.now() >= c.began+w.dest.SlowAfter && int(c.unreported.Load()) < len(c.msgs)-c.collected
}

// fewAreSlow reports whether a claim may be settled without what is out: a
// small part, of keys that nothing else of the claim is to be sent of.
func (w *worker) fewAreSlow(k *activeClaim, began time.Duration, through uint64) bool {
	if !w.few(k, k.unresolved-k.unsent, len(k.state), began, through) {
		return false
	}
	if k.unsent == 0 {
		return true
	}
	slow := map[string]bool{}
	for i, s := range k.state {
		switch key := k.record(i).Key; {
		case s == recInFlight && key != "":
			slow[key] = true
		case s == recUnsent && !(slow[key] || w.keys.isPaused(key)):
			return false // it is still to be sent
		}
	}
	return true
}

// few reports whether n of so many messages of a claim are few enough to go on
// without. Those of a Due claim are exceptions already, and cost nothing more. The
// longer the others wait, the more are few: else what has gathered meanwhile would
// have as many slow ones, and the next claim wait as long.
func (w *worker) few(k *activeClaim, n, of int, began time.Duration, through uint64) bool {
	total := n + w.claims.detachedRecords()
	if k.claim.Kind == store.Due {
		return total <= asideMost
	}
	most := max(asideFew, of/10)
	if w.dest.availability.delivered() > through {
		most *= max(1, int((w.relay.now()-began)/w.dest.SlowAfter))
	} else if total > asideDark {
		return false
	}
	return n <= most && total <= asideMost
}

// putAside makes InHand of the first message of each key that is out, and lets
// the others of the key go back.
func (w *worker) putAside(k *activeClaim) {
	k.mixed = true
	for i, s := range k.state {
		if s != recInFlight && s != recUnsent {
			continue
		}
		switch {
		case w.keys.isBlocked(k, i) && s == recInFlight:
			k.returnToStore(i)
			k.state[i] = recReturnedInFlight
		case w.keys.isBlocked(k, i):
			k.returnToStore(i)
		case s == recInFlight:
			k.outcomes[i] = store.Outcome{State: store.InHand}
			k.setState(i, recDetached)
			k.detached++
			w.keys.blockBehindSlow(k, i, w.relay.now())
		default: // failed before, and its turn to be sent again has not come
			w.end1(k, i, k.waiting(i, 0, sink.ClassHeld, nil))
		}
	}
}

// makeRoom puts off what an outage keeps in hand, after a probe, so that other
// messages come in hand and are tried: if only a part of the destination is
// down, that part would else block the rest. For a Due claim it costs nothing,
// it was made of exceptions. For the last few of a Fresh one it costs the store
// an exception for each key, and is done with no more than some until something
// has been delivered, or all of them were tried: in a real outage a page of many keys
// stays as it is, and the next after one of few has all that came since. What was
// in hand at a death bears nothing beside it: it makes room for everybody, and waits for
// no probe.
func (w *worker) makeRoom(k *activeClaim) {
	if k.stage != stageStarted || k.unsent == 0 || k.unresolved != k.unsent || !w.dest.availability.onlyProbing() {
		return
	}
	if w.probes == k.probesAtFetch && !k.claim.Exclusive {
		return
	}
	if k.claim.Kind == store.Fresh && !k.claim.Alone {
		if n := w.dest.availability.delivered(); n != w.putOffAt {
			w.putOffAt, w.putOff, w.putOffFrom = n, 0, w.probes
		}
		if !k.claim.Exclusive && !w.drain.draining && k.claim.NextDue == 0 && w.moreComes() {
			return // others still come in hand beside it, and nothing waits for its end
		}
		most := w.putOffMost()
		n, tried := w.keysToDo(k, most)
		few := min(max(asideFew, len(k.state)/10), asideDark-w.putOff)
		if n > few && !(tried && n <= asideDark) && !(most > asideDark && n <= most-w.putOff) {
			return
		}
		if !k.claim.Exclusive && w.probes-w.putOffFrom < patience && w.hopes(k) {
			return
		}
		w.putOff += n
	}
	r := sink.Result{Class: sink.ClassUnreachable, Err: errDeferred}
	for i, s := range k.state {
		switch {
		case s != recUnsent:
		case w.keys.isBlocked(k, i):
			k.returnToStore(i)
		default:
			w.wait(k, i, &r)
		}
	}
}

// moreComes reports whether new events can still come in hand: there is room, and neither
// the store nor a claim that bears no other waits for what is.
func (w *worker) moreComes() bool {
	return !w.fetches.freshNeedsSettlement() && w.claims.canStartFresh()
}

// patience is how many probes in vain it takes for more to be put off.
const patience = 8

// hopes reports whether some of what is to be sent is of a type that was not probed since
// something got through. The next probe is of it, while its key would wait, once put off,
// for all that is in hand of it.
func (w *worker) hopes(k *activeClaim) bool {
	through := w.dest.availability.delivered()
	for i := k.firstUnsent; i < len(k.state); i++ {
		if k.state[i] == recUnsent && (through != w.typesAt || w.types[typeOf(k.record(i))] == 0) {
			return true
		}
	}
	return false
}

// putOffMost is how many keys may be put off until something is delivered. The longer
// nothing but probes in vain goes out, the more: what is in hand may all go to a part
// that is down, and nobody would ever find out.
func (w *worker) putOffMost() int {
	most, limit := asideDark, w.relay.cfg.MaxExceptions
	if limit == 0 { // there is none
		limit = math.MaxInt / 4
	}
	for n := w.probes - w.putOffFrom - patience; n > 0 && most < limit; n -= 2 {
		most *= 2
	}
	return most
}

// keysToDo counts the keys of what is to be sent, and what has none, up to one
// more than limit: in an outage it is asked again and again. It also reports whether
// the first of each has been turned away: these have nothing more to tell.
func (w *worker) keysToDo(k *activeClaim, limit int) (n int, tried bool) {
	seen := map[string]bool{}
	tried = true
	for i := k.firstUnsent; i < len(k.state) && n <= limit; i++ {
		if key := k.record(i).Key; k.state[i] == recUnsent && !seen[key] {
			n++
			seen[key] = key != ""
			tried = tried && w.turned[k.record(i).Row].count > 0
		}
	}
	return n, tried
}
