package relay

import (
	"time"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// Each detached record costs the store a delivery state row. If nothing is delivered, the
// cause is probably an undetected outage, so few are detached.
const (
	detachPerClaim        = 16  // or a tenth of the claim
	detachWithoutDelivery = 32  // per lease
	maxDetached           = 512 // per lease
)

// slowPolicy keeps a few slow messages from delaying other keys. They can delay both the
// next sink call and the settlement of their claim. Each method returns when to call it again.
type slowPolicy struct {
	dest     *destination
	claims   *claimQueue
	keys     *keyOrder
	calls    *dispatcher
	resolver *resolver
	pace     *pace
}

// moveCallsToBackground lets the next call begin, with other keys, while a call waits for
// a few slow messages. It is needed only if the sink does not keep order across calls.
func (p *slowPolicy) moveCallsToBackground(now time.Duration) (recheckAt time.Duration) {
	if p.dest.orderedInFlight {
		return 0
	}
	var recheck alarm
	for _, c := range p.calls.open {
		switch {
		case c.background || c.outstanding() == 0:
		case c.claim.claim.Kind == store.Fresh && p.pace.dueBacklog() && p.calls.outstanding() < p.dest.Limits.Concurrency:
			p.moveToBackground(c, now) // a few new events would leave the receiver idle
		case c.kind == kindUntried && now < p.calls.slowAt(c):
			recheck.set(p.calls.slowAt(c))
		case c.kind == kindUntried && !p.few(c, c.outstanding(), len(c.msgs), now):
			recheck.set(now + p.dest.SlowAfter/4)
		default:
			p.moveToBackground(c, now)
		}
	}
	return recheck.at
}

func (p *slowPolicy) moveToBackground(c *call, now time.Duration) {
	c.background = true
	for i := range c.outstandingRecords() {
		p.keys.pause(c.claim.record(i).Key, now)
	}
	p.keys.resumeIdle(p.calls.keysInFlight)
	p.claims.retryStalled()
}

// detachSlow makes a claim settleable if it waits only for a few slow messages.
func (p *slowPolicy) detachSlow(cl *activeClaim, now time.Duration) (recheckAt time.Duration) {
	if cl.stage != stageStarted || cl.unresolved == 0 {
		return 0
	}
	if cl.unresolved == cl.unsent {
		return p.deferPausedKeys(cl, now)
	}
	switch c := p.calls.oldestCall(cl); {
	case c == nil:
	case now < p.calls.slowAt(c):
		return p.calls.slowAt(c)
	case cl.claim.Alone: // all relays of the process wait for it
		p.detach(cl, now)
	case !p.few(c, cl.unresolved-cl.unsent, len(cl.state), now) || p.hasSendableRecord(cl):
		return now + p.dest.SlowAfter/4
	default:
		p.detach(cl, now)
	}
	return 0
}

// few reports whether slow messages, out of total, are few enough to continue without them.
// c is the oldest call that has one. The limit grows with its age: otherwise the events that
// accumulate meanwhile would include as many slow ones, and the next claim would wait as long.
func (p *slowPolicy) few(c *call, slow, total int, now time.Duration) bool {
	if p.pace.onlyQueued(c, now) {
		return false
	}
	inLease := slow + p.claims.detachedRecords()
	if c.claim.claim.Kind == store.Due || c.kind != kindUntried { // these have delivery state rows, or will get them
		return inLease <= maxDetached
	}
	limit := max(detachPerClaim, total/10)
	if p.dest.availability.delivered() > c.deliveredBefore {
		limit *= max(1, int((now-c.began)/p.dest.SlowAfter))
	} else if p.calls.untriedWithoutDelivery() > detachWithoutDelivery {
		return false
	}
	return slow <= limit && inLease <= maxDetached
}

// hasSendableRecord reports whether a claim has an unsent record that waits for no slow message.
func (p *slowPolicy) hasSendableRecord(cl *activeClaim) bool {
	if cl.unsent == 0 {
		return false
	}
	slow := map[string]bool{}
	for i, s := range cl.state {
		switch key := cl.record(i).Key; {
		case s == recInFlight && key != "":
			slow[key] = true
		case s == recUnsent && !slow[key] && !p.keys.isPaused(key):
			return true
		}
	}
	return false
}

// detach detaches the first in-flight record of each key and returns its successors to the store.
func (p *slowPolicy) detach(cl *activeClaim, now time.Duration) {
	cl.mixed = true
	for i, s := range cl.state {
		switch {
		case s != recInFlight && s != recUnsent:
		case p.keys.isBlocked(cl, i):
			cl.returnToStore(i)
			if s == recInFlight {
				cl.setState(i, recReturnedInFlight)
			}
		case s == recInFlight:
			cl.detach(i)
			p.keys.blockBehindSlow(cl, i, now)
		default: // it has failed, and its key is still paused
			p.resolver.deferRecord(cl, i, 0, sink.ClassHeld, nil)
		}
	}
}

// deferPausedKeys ends a Due claim whose remaining keys have all been paused for SlowAfter.
// A lease has only one Due claim, so it would delay the due events of other keys.
func (p *slowPolicy) deferPausedKeys(cl *activeClaim, now time.Duration) (recheckAt time.Duration) {
	if cl.claim.Kind != store.Due {
		return 0
	}
	for i, s := range cl.state {
		if s != recUnsent {
			continue
		}
		since, paused := p.keys.pausedSince(cl.record(i).Key)
		if !paused {
			return 0
		}
		if at := since + p.dest.SlowAfter; now < at {
			return at
		}
	}
	for i := range p.keys.unblockedUnsent(cl) {
		p.resolver.postpone(cl, i, p.dest.SlowAfter)
	}
	return 0
}
