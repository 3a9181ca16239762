package relay

import (
	"math/bits"
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// readLead is how long before a probe the worker claims the newest events.
	readLead = time.Second
	// maxExtraClaims is enough for the probes of a minute.
	maxExtraClaims = 16
	// minDueAge keeps the first, quick probes from each rewriting the rows of a Due claim.
	minDueAge = 4 * time.Second

	// Each deferred key costs a delivery state row, so a short outage defers no new events.
	deferDelay             = time.Second
	deferDelayBacklog      = 10 * time.Second
	deferDelayDisconnected = time.Minute
	deferDelayPerDoubling  = 40 * time.Second
	cheapKeys              = 16
)

// makeRoom returns unsent records to the store if their claims keep the worker from reading
// other events. It follows dispatch, so these records cannot be sent now.
func (w *worker) makeRoom() {
	if w.drain.canceled || w.late.reconciling() {
		return
	}
	now, o := w.relay.now(), w.dest.availability.outage()
	if !o.onlyProbing {
		w.claims.extra = 0
		w.deferStuck(w.claims.nextFresh(), o, now)
		w.deferStuck(w.claims.due, o, now)
		return
	}
	// Older claims are outdated. In a partial outage, probes follow each other without a new backoff.
	readAt := max(0, w.calls.lastStartedAt()-readLead)
	probes := []time.Duration{o.earlyAt, o.retryAt}
	if now < o.earlyAt && o.earlyAt < o.retryAt { // the early probe needs the events that are claimed now
		w.alarm.set(o.earlyAt)
		probes = probes[:1]
	}
	for _, probeAt := range probes {
		if at := probeAt - readLead; now < at {
			w.alarm.set(at)
		} else {
			readAt = max(readAt, at)
		}
	}
	for _, cl := range w.claims.heads() {
		switch {
		case cl == nil || cl.stage != stageStarted || cl.unsent == 0:
		case cl.claim.Kind == store.Fresh && !cl.claim.Alone:
			w.readFurther(cl, o, readAt, now)
		case cl.exclusive() || cl.fetchedAt+minDueAge < readAt: // these have delivery state rows already
			w.deferForProbe(cl, now)
		}
	}
}

// readFurther lets the next probe choose among the newest events. head is the first Fresh claim.
func (w *worker) readFurther(head *activeClaim, o outage, readAt, now time.Duration) {
	mustSettle := w.drain.draining || w.fetches.freshNeedsSettlement() || head.claim.NextDue > 0 || w.claims.hasExclusive()
	if !mustSettle && w.claims.canStartFresh() {
		return
	}
	outdated := w.claims.hasBacklog() || head.exclusive() || w.claims.lastFetchedAt() < readAt
	deferAt := o.since + w.deferralDelay(head, o)
	switch {
	case now < deferAt:
		w.alarm.set(deferAt)
		if outdated && !mustSettle && w.claims.events() < w.relay.cfg.MaxRecords {
			w.claims.extra = min(w.claims.extra+1, maxExtraClaims)
		}
	case outdated || o.earlyAt != 0 && !w.resolver.history.hasUntried(head):
		w.claims.extra = 0
		w.deferForProbe(head, now)
	}
}

// deferralDelay returns how long an outage must have lasted before a Fresh claim is deferred. Deferred
// keys also drain more slowly afterward, so behind a large backlog it grows with their number.
func (w *worker) deferralDelay(head *activeClaim, o outage) time.Duration {
	delay := deferDelay
	if o.disconnected {
		delay += deferDelayDisconnected
	}
	switch {
	case !w.claims.hasBacklog():
		return delay
	case w.claims.events() >= max(w.relay.cfg.MaxExceptions, w.relay.cfg.MaxRecords):
		delay = max(delay, time.Duration(bits.Len(uint(head.keyCount()/cheapKeys)))*deferDelayPerDoubling)
	}
	return max(delay, deferDelayBacklog)
}

// deferForProbe defers a claim's unsent records. They are due at once, so they remain candidates
// for the next probe, unless they would block all other claims again.
func (w *worker) deferForProbe(cl *activeClaim, now time.Duration) {
	for i := range w.keys.idleHeads(cl, w.calls.keysInFlight) {
		var delay time.Duration
		if cl.exclusive() {
			delay = w.resolver.backoff(cl, i, 0, now)
		}
		w.resolver.deferUnsent(cl, i, delay)
	}
}

// deferStuck defers the records of a claim that wait for their retryShare, if that delivers nothing.
func (w *worker) deferStuck(cl *activeClaim, o outage, now time.Duration) {
	if cl == nil || cl.stage != stageStarted || cl.unsent == 0 {
		return
	}
	for kind := kindDoubtful; kind < sendKinds; kind++ {
		if cl.waitingSince[kind] == 0 {
			continue
		}
		since := max(w.calls.share.stuckSince(kind, cl.waitingSince[kind]), o.retryAt)
		if at := since + w.dest.SlowAfter/2 + w.calls.latency; now < at {
			w.alarm.set(at)
			continue
		}
		cl.waitingSince[kind] = 0
		for i := range w.keys.idleHeads(cl, w.calls.keysInFlight) {
			if w.resolver.history.kind(cl, i) == kind {
				w.resolver.deferUnsent(cl, i, w.resolver.backoffWithoutAttempt(cl, i, now))
			}
		}
		w.mailbox.waker.signal() // the next claim may be sent
	}
}
