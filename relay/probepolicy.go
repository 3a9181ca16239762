package relay

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// probePolicy varies the probes during an outage, so that one bad message or one failed
// target cannot keep the breaker open. It chooses each probe among the claimed records, and
// decides when those should return to the store so that others can be claimed.
type probePolicy struct {
	maxExceptions int // Config.MaxExceptions; 0: no limit
	keys          *keyOrder
	history       *failureHistory

	count           int  // probes so far
	sharedHangsNext bool // it is the turn of the records that shared a hung call

	// Both groups are reset when the destination's delivery count differs from their own.
	byType          map[eventType]int // probes
	byTypeDelivered uint64

	deferred          int // keys
	deferredFrom      int // count at the reset
	deferredDelivered uint64
}

// eventType approximates an event's target: events of one type usually share it.
type eventType struct{ aggregate, event string }

func typeOf(r *outrider.Record) eventType { return eventType{r.AggregateType, r.Type} }

// Each deferred key costs the store a delivery state row, so a complete outage should defer few.
const (
	deferPerClaim  = 16 // keys, or a tenth of the claim
	deferPerOutage = 32 // keys, until deferPatience probes have failed
	deferPatience  = 8
	maxProbeTypes  = 1000
)

// recordRef identifies a claimed record.
type recordRef struct {
	claim *activeClaim
	index int
}

// candidates returns the best records for the next probe, in random order. Only the first
// unsent record of a key qualifies.
func (p *probePolicy) candidates(claims []*activeClaim, delivered uint64) []recordRef {
	if p.byType == nil || delivered != p.byTypeDelivered || len(p.byType) > maxProbeTypes {
		p.byType, p.byTypeDelivered = map[eventType]int{}, delivered
	}
	var best []recordRef
	bestRank := [2]int{math.MaxInt}
	seen := map[string]bool{}
	for _, cl := range claims {
		if cl.stage != stageStarted || cl.unsent == 0 {
			continue
		}
		for i := cl.firstUnsent; i < len(cl.state); i++ {
			rec := cl.record(i)
			if cl.state[i] != recUnsent || seen[rec.Key] || !p.keys.admit(cl, i) {
				continue
			}
			seen[rec.Key] = rec.Key != ""
			rank := p.rank(rec, delivered)
			order := slices.Compare(rank[:], bestRank[:])
			if order < 0 {
				bestRank, best = rank, best[:0]
			}
			if order <= 0 {
				best = append(best, recordRef{cl, i})
			}
		}
	}
	rand.Shuffle(len(best), func(i, j int) { best[i], best[j] = best[j], best[i] })
	return best
}

// rank orders the candidates, lowest first. Types take turns, and so do the records of a type.
func (p *probePolicy) rank(rec *outrider.Record, delivered uint64) [2]int {
	streak := p.history.streak(rec.Row)
	switch {
	case p.history.hasHungAlone(rec.Row): // every hung call leaks
		return [2]int{math.MaxInt - 1}
	case p.history.hasHung(rec.Row):
		// Most messages that shared a hung call did not cause it, and they may block all other keys.
		// They get every second probe, so that new bad messages cannot exhaust the limit on hung calls.
		if p.sharedHangsNext {
			return [2]int{-1}
		}
		return [2]int{math.MaxInt - 2}
	case streak.count > 0 && delivered > streak.delivered && p.count%2 == 0:
		return [2]int{-1} // if it fails again after others were delivered, the outage is partial
	}
	return [2]int{p.byType[typeOf(rec)], streak.count}
}

// chosen counts a candidate as a probe.
func (p *probePolicy) chosen(rec *outrider.Record) {
	p.count++
	p.sharedHangsNext = !p.history.hasHung(rec.Row) || p.history.hasHungAlone(rec.Row)
	p.byType[typeOf(rec)]++
}

// shouldDefer reports whether the unsent records of a claim should return to the store while
// only probes are sent. If only their target is down, they would otherwise block all other
// events. canClaimMore means that the worker can claim other events without settling this claim.
//
// Deferring a Due claim costs nothing, because its records have delivery state rows already.
// An exclusive claim blocks all others, so it does not wait for a probe.
func (p *probePolicy) shouldDefer(cl *activeClaim, canClaimMore bool, delivered uint64) bool {
	c := cl.claim
	if p.count == cl.probesAtFetch && !c.Exclusive {
		return false
	}
	if c.Kind != store.Fresh || c.Alone {
		return true
	}
	if delivered != p.deferredDelivered {
		p.deferred, p.deferredFrom, p.deferredDelivered = 0, p.count, delivered
	}
	if !c.Exclusive && c.NextDue == 0 && canClaimMore {
		return false
	}
	limit := p.deferLimit()
	n, allFailed := p.countUnsentKeys(cl, limit)
	affordable := n <= min(max(deferPerClaim, len(cl.state)/10), deferPerOutage-p.deferred) ||
		allFailed && n <= deferPerOutage ||
		limit > deferPerOutage && n <= limit-p.deferred
	if !affordable || !c.Exclusive && p.count-p.deferredFrom < deferPatience && p.hasUnprobedType(cl, delivered) {
		return false
	}
	p.deferred += n
	return true
}

// deferLimit returns how many keys may be deferred until the next delivery. It doubles with
// every second failed probe, because all claimed records may have the same failed target.
func (p *probePolicy) deferLimit() int {
	limit, ceiling := deferPerOutage, p.maxExceptions
	if ceiling == 0 {
		ceiling = math.MaxInt / 4
	}
	for n := p.count - p.deferredFrom - deferPatience; n > 0 && limit < ceiling; n -= 2 {
		limit *= 2
	}
	return limit
}

// countUnsentKeys counts the keys with unsent records, and the unsent records without a key.
// It stops above limit, because an outage calls it often. allFailed means that the first record
// of each key has failed, so probing them again would show nothing new.
func (p *probePolicy) countUnsentKeys(cl *activeClaim, limit int) (n int, allFailed bool) {
	seen := map[string]bool{}
	allFailed = true
	for i := cl.firstUnsent; i < len(cl.state) && n <= limit; i++ {
		if rec := cl.record(i); cl.state[i] == recUnsent && !seen[rec.Key] {
			n++
			seen[rec.Key] = rec.Key != ""
			allFailed = allFailed && p.history.streak(rec.Row).count > 0
		}
	}
	return n, allFailed
}

// hasUnprobedType reports whether an unsent record has a type that was not probed since the
// last delivery. Such a record is the next probe, which is sooner than the store would return it.
func (p *probePolicy) hasUnprobedType(cl *activeClaim, delivered uint64) bool {
	for i := cl.firstUnsent; i < len(cl.state); i++ {
		if cl.state[i] == recUnsent && (delivered != p.byTypeDelivered || p.byType[typeOf(cl.record(i))] == 0) {
			return true
		}
	}
	return false
}
