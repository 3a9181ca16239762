package relay

import (
	"cmp"
	"time"

	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

const (
	// claimDuration is how long the delivery of a claim should take at a slow destination.
	claimDuration = 4 * time.Second
	// minRounds extends that to a number of response times, because concurrency drops at the end of a claim.
	minRounds = 10
	// maxBusyKeys is the number of blocked keys that a stream store serves in one claim.
	maxBusyKeys = 64
)

// claimLimit bounds a claim in addition to the configuration. 0: no limit.
type claimLimit struct{ records, keyShare int }

// pace makes the claims of a lease smaller while its destination is slow, because progress is saved
// per claim. A claim that is half delivered after half of claimDuration changes nothing.
//
// It does not apply to a sink with OrderInFlight. That sink batches its messages, so smaller claims
// would lower its throughput.
type pace struct {
	dest     *destination
	claims   *claimQueue
	keys     *keyOrder
	calls    *dispatcher
	resolver *resolver

	limits [2]claimLimit // by store.Kind
}

// start applies the destination's rate limit, which is known before the first claim.
func (p *pace) start() {
	records := p.dest.Limits.PerSecond * int(claimDuration/time.Second)
	p.limits = [2]claimLimit{{records: records}, {records: records}}
}

// next returns the size of a claim, and its share for one key.
func (p *pace) next(kind store.Kind) (size share, keyShare int) {
	size = p.dest.claimSize()
	size.records = lowerLimit(size.records, p.limits[kind].records)
	return size, lowerLimit(p.dest.relay.cfg.KeyShare, p.limits[kind].keyShare)
}

// lowerLimit returns the lower of two limits, of which 0 means none.
func lowerLimit(a, b int) int { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// target returns the intended duration of a claim.
func (p *pace) target() time.Duration { return max(claimDuration, minRounds*p.calls.latency) }

// fitting returns the claim that takes the intended time, if n records of cl were delivered so far.
func (p *pace) fitting(cl *activeClaim, n int, now time.Duration) claimLimit {
	within := func(each time.Duration) int { return max(1, int(p.target()/max(each, time.Microsecond))) }
	return claimLimit{records: within((now - cl.firstSent) / time.Duration(n)), keyShare: within(p.calls.latency)}
}

// check lowers the limits if a claim is slow, and returns when to call it again.
func (p *pace) check(now time.Duration) (recheckAt time.Duration) {
	if p.dest.orderedInFlight {
		return 0
	}
	var recheck alarm
	for _, cl := range p.claims.all() {
		if cl.stage != stageStarted || !cl.sent || cl.unresolved == 0 {
			continue
		}
		if now >= cl.paceChecked+p.target()/2 {
			cl.paceChecked = now
			p.shrink(cl, now)
		}
		recheck.set(cl.paceChecked + p.target()/2)
	}
	return recheck.at
}

// shrink limits the share of a key if a few keys make a claim slow, and the records if the others do.
func (p *pace) shrink(cl *activeClaim, now time.Duration) {
	delivered := cl.delivered()
	if delivered == 0 || delivered >= cl.unresolved {
		return
	}
	fits := p.fitting(cl, delivered, now)
	busy, others := cl.keysOver(fits.keyShare)
	switch {
	case len(busy) > maxBusyKeys && 2*fits.records >= len(busy)*fits.keyShare:
		return // all keys are sent concurrently, which either limit would prevent
	case len(busy) > maxBusyKeys:
		others = cl.unresolved
	case len(busy) > 0:
		p.limits[store.Fresh].keyShare, p.limits[store.Due].keyShare = fits.keyShare, fits.keyShare
		p.returnKeys(cl, busy, now)
	}
	if others > fits.records {
		p.limits[store.Fresh].records, p.limits[store.Due].records = fits.records, fits.records
		p.claims.forgetLargerThan(2 * fits.records)
	}
}

// returnKeys leaves the unsent records of some keys to Due claims, so that their claim can be settled.
func (p *pace) returnKeys(cl *activeClaim, keys map[string]bool, now time.Duration) {
	if cl.exclusive() {
		return
	}
	for i := range p.keys.unblockedUnsent(cl) {
		if key := cl.record(i).Key; keys[key] && !p.keys.exempt(cl, i) && !p.keys.isPaused(key) {
			p.resolver.deferRecord(cl, i, 0, sink.ClassHeld, nil)
		}
	}
}

// settled raises the limits to what the destination has just achieved.
func (p *pace) settled(cl *activeClaim, now time.Duration) {
	limit := &p.limits[cl.claim.Kind]
	if *limit == (claimLimit{}) || !cl.sent {
		return
	}
	delivered := cl.delivered()
	if delivered == 0 {
		return
	}
	fits := p.fitting(cl, delivered, now)
	raise := func(limit *int, to int) {
		if *limit != 0 {
			*limit = max(*limit, to)
		}
		if *limit >= p.dest.relay.cfg.MaxRecords {
			*limit = 0
		}
	}
	raise(&limit.records, fits.records)
	raise(&limit.keyShare, fits.keyShare)
}

// delivered counts the records that the destination has confirmed.
func (cl *activeClaim) delivered() (n int) {
	for i := range cl.outcomes {
		if o := &cl.outcomes[i]; o.State == store.Published && !o.Filtered {
			n++
		}
	}
	return n
}

// keysOver returns the keys that have more than n unresolved records, and counts the other unresolved records.
func (cl *activeClaim) keysOver(n int) (keys map[string]bool, others int) {
	counts := map[string]int{}
	for i, s := range cl.state {
		if s <= recInFlight {
			counts[cl.record(i).Key]++
		}
	}
	keys = map[string]bool{}
	for key, count := range counts {
		if key != "" && count > n {
			keys[key] = true
		} else {
			others += count
		}
	}
	return keys, others
}
