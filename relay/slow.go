package relay

import (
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
	w.alarm.set(w.calls.reportSlow(w.relay.now()))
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
	for _, c := range w.calls.open {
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
		w.keys.resumeIdle(w.calls.keysInFlight)
		w.claims.retryStalled()
	}
}

func (w *worker) setAsideOf(k *activeClaim) {
	w.deferDuringOutage(k, w.relay.now())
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
			w.resolver.deferRecord(k, i, w.dest.SlowAfter, sink.ClassHeld, nil)
		}
	}
}

// oldestCall is when the longest of the claim's open calls began, or 0 while
// one of them may still be handed over.
func (w *worker) oldestCall(k *activeClaim) (began time.Duration, through uint64) {
	for _, c := range w.calls.open {
		if c.claim == k && c.collected < len(c.msgs) && (began == 0 || c.began < began) {
			began, through = c.began, c.deliveredBefore
		}
	}
	return began, through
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
			w.resolver.deferRecord(k, i, 0, sink.ClassHeld, nil)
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
