package relay

import (
	"cmp"
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	// claimDuration is how long the delivery of a claim should take at a slow destination.
	claimDuration = 4 * time.Second
	// handoverWait is how long a draining lease continues to start the messages of its claims.
	handoverWait = time.Second
	// paceInterval is the shortest time over which the rate of a claim is measured.
	paceInterval = time.Second
	// minRounds extends claimDuration to a number of response times, because concurrency drops at the end of a claim.
	minRounds = 10
	// minOverlappingRounds replaces it if responses take SlowAfter, because the next call then fills that gap.
	minOverlappingRounds = 3
	// maxBusyKeys is the number of blocked keys that a stream store serves in one claim.
	maxBusyKeys = 64
)

// claimLimit bounds a claim in addition to the configuration. 0: no limit.
type claimLimit struct{ records, keyShare int }

// claimProgress is what pace has measured of a claim.
type claimProgress struct {
	since     time.Duration // the start of the current interval
	delivered int           // by then
	fitted    int           // the records that fit, judging by the previous interval; 0: there was none
}

// pace makes the claims of a lease smaller while its destination is slow, because progress is saved
// per claim. It returns the unsent rest of a claim that is too large to the store.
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
	records := p.rateLimit()
	p.limits = [2]claimLimit{{records: records}, {records: records}}
}

// rateLimit returns the size of a claim that the destination's rate allows, or 0.
func (p *pace) rateLimit() int { return p.dest.Limits.PerSecond * int(claimDuration/time.Second) }

// next returns the size of a claim, and its share for one key.
func (p *pace) next(kind store.Kind) (size share, keyShare int) {
	size = p.dest.claimSize()
	size.records = lowerLimit(size.records, p.limits[kind].records)
	return size, lowerLimit(p.dest.relay.cfg.KeyShare, p.limits[kind].keyShare)
}

// lowerLimit returns the lower of two limits, of which 0 means none.
func lowerLimit(a, b int) int { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// target returns the intended duration of a claim.
func (p *pace) target() time.Duration {
	if p.calls.latency >= p.dest.SlowAfter {
		return max(claimDuration, minOverlappingRounds*p.calls.latency)
	}
	return max(claimDuration, minRounds*p.calls.latency)
}

// fitting returns the claim that takes the intended time, if n records were delivered in elapsed.
func (p *pace) fitting(n int, elapsed time.Duration) claimLimit {
	within := func(each time.Duration) int { return max(1, int(p.target()/max(each, time.Microsecond))) }
	fits := claimLimit{records: within(max(elapsed, p.calls.latency) / time.Duration(n)), keyShare: within(p.calls.latency)}
	if p.calls.awaitsRetry() || p.dest.availability.outage().someEvents { // the time was spent on events that fail
		fits.records = max(fits.records, lowerLimit(fits.keyShare, p.rateLimit()))
	}
	return fits
}

// dueBacklog reports whether small Due claims are working through a backlog.
func (p *pace) dueBacklog() bool {
	return p.limits[store.Due].records > 0 && p.claims.due != nil && p.claims.due.claim.More
}

// onlyQueued reports whether the outstanding messages of a call are not slow themselves, but wait for
// their turn at a destination that delivers. Those of another call would queue too, until it times out.
//
// The next call may begin before the sink runs out of messages if responses are slow, or if Due claims
// have a backlog, because a lease has only one of those. That would return the successors in a claim.
func (p *pace) onlyQueued(c *call, now time.Duration) bool {
	backlog, hasSuccessors := p.dueBacklog(), c.longestRun > 1 || c.claim.unsent > 0
	if (!backlog || hasSuccessors) && p.calls.flowing(c, now) {
		return true
	}
	enough := max(p.dest.Limits.Concurrency, p.limits[c.claim.claim.Kind].records/2)
	return !p.dest.orderedInFlight && (backlog || p.calls.latency >= p.dest.SlowAfter) &&
		enough > 0 && p.calls.outstanding() > enough && p.calls.unansweredFor(now) <= p.target()
}

// check lowers the limits if a claim is slow, and returns when to call it again.
func (p *pace) check(now time.Duration) (recheckAt time.Duration) {
	if p.dest.orderedInFlight {
		return 0
	}
	var recheck alarm
	for _, c := range p.calls.open {
		if p.tooLong(c, now-c.began) {
			c.recalled.Store(true)
		}
	}
	for _, cl := range p.claims.all() {
		if cl.stage != stageStarted || !cl.sent || cl.unresolved == 0 {
			continue
		}
		// An interval lasts until it has a delivery. The faster of two counts, so that a pause changes nothing.
		m, interval := &cl.progress, max(paceInterval, p.calls.latency)
		if n := cl.delivered - m.delivered; n > 0 && now >= m.since+interval {
			fits, before := p.fitting(n, now-m.since), m.fitted
			*m = claimProgress{since: now, delivered: cl.delivered, fitted: fits.records}
			if before > 0 {
				p.shrink(cl, claimLimit{max(before, fits.records), fits.keyShare})
			}
		}
		if now < m.since+interval {
			recheck.set(m.since + interval)
		} else {
			recheck.set(now + interval)
		}
	}
	return recheck.at
}

// tooLong reports whether a call that delivers must start no further request. Its timeout would cancel
// that, or it has the successors of a detached record, which are saved only after the call.
func (p *pace) tooLong(c *call, age time.Duration) bool {
	return c.answeredAt.Load() != 0 && (age >= p.dest.PublishTimeout/3*2 ||
		age >= p.target() && c.claim.stage == stageSettled && c.longestRun > initialKeyRun)
}

// shrink ends a claim that is too large. It limits the share of a key if some keys are the cause,
// and the records if the others are.
func (p *pace) shrink(cl *activeClaim, fits claimLimit) {
	if cl.unresolved <= fits.records {
		return
	}
	if o := p.dest.availability.outage(); o.ramping && o.someEvents { // small claims would hide the other events from probes
		return
	}
	busy, others := cl.keysOver(fits.keyShare)
	tooMany := others > 2*fits.records
	if busy == 0 && !tooMany || min(busy, fits.records/fits.keyShare/2) > maxBusyKeys { // Due claims would halve its concurrency
		return
	}
	p.limits[store.Due].keyShare = fits.evenShare(cl)
	if busy > 0 {
		p.limits[store.Fresh].keyShare = fits.keyShare
	}
	if tooMany {
		p.limits[store.Fresh].records, p.limits[store.Due].records = fits.records, fits.records
		p.claims.forgetLargerThan(2 * fits.records)
	}
	p.giveBack(cl)
}

// handOver shortens the drain before a split or a merge, which began at since. At a slow destination, a claim
// can need many more seconds, so after handoverWait it starts no further message. It returns when to call it again.
func (p *pace) handOver(since, now time.Duration) (recheckAt time.Duration) {
	if p.dest.orderedInFlight {
		return 0
	}
	if now < since+handoverWait {
		return since + handoverWait
	}
	for _, cl := range p.claims.all() {
		switch {
		case cl.stage == stageSettled: // Its detached records can still wait for a slot of the sink.
			p.calls.recall(cl)
		case cl.stage == stageStarted && cl.sent && cl.unresolved > 0:
			p.giveBack(cl)
		}
	}
	return 0
}

// giveBack returns the unsent rest of a claim to the store. Its requests in flight finish.
func (p *pace) giveBack(cl *activeClaim) {
	if cl.exclusive() {
		return
	}
	p.calls.recall(cl)
	for i := range p.keys.unblockedUnsent(cl) {
		if !p.keys.isPaused(cl.record(i).Key) {
			p.resolver.giveBack(cl, i)
		}
	}
}

// settled raises the limits to what the destination has just achieved.
func (p *pace) settled(cl *activeClaim, now time.Duration) {
	limit := &p.limits[cl.claim.Kind]
	if cl.claim.Kind == store.Due && cl.postponed > cl.delivered {
		// In small claims, unblocked keys would queue behind all the retries.
		*limit = claimLimit{records: p.rateLimit()}
		return
	}
	if *limit == (claimLimit{}) || !cl.sent || cl.delivered == 0 {
		return
	}
	fits := p.fitting(cl.delivered, now-cl.firstSent)
	if cl.claim.Kind == store.Due {
		fits.keyShare = fits.evenShare(cl)
		if limit.records > 0 { // more keys may be due by now
			fits.keyShare = min(fits.keyShare, 2*limit.keyShare)
		}
	}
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

// evenShare divides the records among the keys of a claim. A Due claim is filled key by key, so a
// larger share would leave it too few keys to send concurrently.
func (l claimLimit) evenShare(cl *activeClaim) int {
	keys := map[string]bool{}
	for i := range cl.state {
		keys[cl.record(i).Key] = true
	}
	return max(1, min(l.keyShare, l.records/len(keys)))
}

// keysOver counts the keys that have more than n unresolved records, and the other unresolved records.
func (cl *activeClaim) keysOver(n int) (keys, others int) {
	counts := map[string]int{}
	for i, s := range cl.state {
		if s <= recInFlight {
			counts[cl.record(i).Key]++
		}
	}
	for key, count := range counts {
		if key != "" && count > n {
			keys++
		} else {
			others += count
		}
	}
	return keys, others
}
