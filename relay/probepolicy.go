package relay

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/backoff"
)

// probePolicy chooses each probe among the claimed records. Probes alternate between the newest
// untried event and a rotation, so that neither a burst of bad events nor one failed target can
// keep the breaker open.
type probePolicy struct {
	history *failureHistory
	random  *backoff.Source

	rotationNext    bool
	rotations       int  // probes by rotation so far
	sharedHangsNext bool // it is the turn of the records that shared a hung call

	byType          map[eventType]int // probes since the destination had byTypeDelivered deliveries
	byTypeDelivered uint64
}

// eventType approximates an event's target: events of one type usually share it.
type eventType struct{ aggregate, event string }

func typeOf(r *outrider.Record) eventType { return eventType{r.AggregateType, r.Type} }

const maxProbeTypes = 1000

// recordRef identifies the first unsent record of a key.
type recordRef struct {
	claim *activeClaim
	index int

	successors int       // that are claimed too
	newest     time.Time // the creation time of the last of them, or its own
}

func (r recordRef) record() *outrider.Record { return r.claim.record(r.index) }

// candidates returns the records for the next probe, best first. heads are those that may be sent.
func (p *probePolicy) candidates(heads []recordRef, granted permit, delivered uint64) []recordRef {
	if p.byType == nil || delivered != p.byTypeDelivered || len(p.byType) > maxProbeTypes {
		p.byType, p.byTypeDelivered = map[eventType]int{}, delivered
	}
	if granted.early {
		heads = p.ofKinds(heads, kindUntried)
	}
	if granted.retry {
		if retries := p.ofKinds(heads, kindRetry); len(retries) > 0 {
			p.rotationNext = !p.rotationNext // it takes no turn, so this undoes chosen
			return retries
		}
	}
	if !p.rotationNext {
		if newest := p.ofKinds(heads, kindUntried, kindDoubtful); len(newest) > 0 {
			slices.SortFunc(newest, newestFirst)
			return newest
		}
	}
	var best []recordRef
	bestRank := [3]int{math.MaxInt}
	for _, ref := range heads {
		rank := p.rank(ref, delivered)
		order := slices.Compare(rank[:], bestRank[:])
		if order < 0 {
			bestRank, best = rank, best[:0]
		}
		if order <= 0 {
			best = append(best, ref)
		}
	}
	rand.New(p.random).Shuffle(len(best), func(i, j int) { best[i], best[j] = best[j], best[i] })
	return best
}

// ofKinds returns the records of some kinds, without those that were in a hung call.
func (p *probePolicy) ofKinds(heads []recordRef, kinds ...sendKind) []recordRef {
	return slices.DeleteFunc(slices.Clone(heads), func(r recordRef) bool {
		return !slices.Contains(kinds, p.history.kind(r.claim, r.index)) || p.history.hasHung(r.record().Row)
	})
}

// newestFirst orders keys by their newest event. Not every table has creation times.
func newestFirst(a, b recordRef) int {
	return cmp.Or(b.newest.Compare(a.newest), cmp.Compare(a.claim.claim.Kind, b.claim.claim.Kind),
		cmp.Compare(b.claim.seq, a.claim.seq), cmp.Compare(b.index, a.index))
}

// rank orders the candidates, lowest first. Types take turns, and so do the records of a type,
// beginning with the busiest key.
func (p *probePolicy) rank(ref recordRef, delivered uint64) [3]int {
	rec := ref.record()
	streak := p.history.streak(rec.Row)
	switch {
	case p.history.hasHungAlone(rec.Row): // every hung call leaks
		return [3]int{math.MaxInt - 1}
	case p.history.hasHung(rec.Row):
		// Most messages that shared a hung call did not cause it, and they may block all other keys.
		// They get every second probe, so that new bad messages cannot exhaust the limit on hung calls.
		if p.sharedHangsNext {
			return [3]int{-1}
		}
		return [3]int{math.MaxInt - 2}
	case streak.count > 0 && delivered > streak.delivered && p.rotations%2 == 0:
		return [3]int{-1} // if it fails again after others were delivered, the outage is partial
	}
	return [3]int{p.byType[typeOf(rec)], streak.count, -ref.successors}
}

// chosen counts a candidate as a probe.
func (p *probePolicy) chosen(rec *outrider.Record) {
	if p.rotationNext {
		p.rotations++
	}
	p.rotationNext = !p.rotationNext
	p.sharedHangsNext = !p.history.hasHung(rec.Row) || p.history.hasHungAlone(rec.Row)
	p.byType[typeOf(rec)]++
}
