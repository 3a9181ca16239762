package pgstore

import (
	"maps"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// blockedKeys has the blocked keys of a lease. It decides which are drained next, and when they rejoin the lease.
type blockedKeys struct {
	blocked   map[string]*blockedKey
	rejoined  []string // keys whose rows the next commit deletes
	drainable bool     // a Fresh claim skipped events that a Due claim can take

	rejoinedAt  int64 // the number of the last Fresh claim before keys could last rejoin
	rejoinWaits int   // Fresh claims that were refused since then
}

const (
	rejoinEvery    = 16  // Fresh claims between two pauses in which keys can rejoin
	maxRejoinWaits = 8   // Fresh claims that one pause refuses
	maxRejoins     = 500 // keys that one call of rejoin examines
	maxDrains      = 64  // keys in one Due claim
	keysPerRow     = 4   // blocked keys that count as one of ClaimParams.MaxExceptions
)

// get returns nil unless the key is blocked. The empty key of unordered events never is.
func (b *blockedKeys) get(key string) *blockedKey {
	if key == "" {
		return nil
	}
	return b.blocked[key]
}

// full reports whether so many keys are blocked that the lease must read no new events. Drained
// keys do not count, because they can rejoin only when the lease has finished its window.
func (b *blockedKeys) full(maxRows int, done position) bool {
	if maxRows == 0 || len(b.blocked) < keysPerRow*maxRows {
		return false
	}
	n := 0
	for _, k := range b.blocked {
		if !k.drained(done) {
			n++
		}
	}
	return n >= keysPerRow*maxRows
}

// rejoin unblocks the keys that have caught up with the lease. That requires all claims to be
// settled, which under load happens only if Fresh claims wait. It reports whether they should.
func (b *blockedKeys) rejoin(pos *progress, claims *openClaims) (wait bool) {
	var candidates []*blockedKey
	for _, k := range b.blocked {
		if !k.hasHead() && k.claimed == 0 && k.caughtUp {
			if candidates = append(candidates, k); len(candidates) == maxRejoins {
				break
			}
		}
	}
	if len(candidates) == 0 || pos.inWindow() {
		b.rejoinWaits = 0
		return false
	}
	if claims.busy() {
		return claims.last-b.rejoinedAt >= rejoinEvery
	}
	b.rejoinedAt = claims.last
	for _, k := range candidates {
		if k.behind(pos.done) {
			wait = b.rejoinWaits < maxRejoinWaits // for a Due claim of its last successors
			continue
		}
		delete(b.blocked, k.key)
		b.rejoined = append(b.rejoined, k.key)
	}
	if b.rejoinWaits++; !wait {
		b.rejoinWaits = 0
	}
	return wait
}

// toDrain returns keys whose successors can be read: those without a head, and those whose head is
// in heads. Keys with known successors come first. It returns more than maxDrains if there are more.
// waits reports that another key can be drained once a claim is settled.
func (b *blockedKeys) toDrain(heads map[int64]bool, done position, claims *openClaims) (keys []*blockedKey, waits bool) {
	var uncertain []*blockedKey
	for _, k := range b.blocked {
		switch {
		case k.claimed > 0:
		case !claims.settledThrough(k.waitsFor):
			waits = waits || !k.hasHead()
		case k.hasHead() && heads[k.head] && k.target != nil, !k.hasHead() && k.openWindow(done):
			if k.lowestSkipped() != 0 {
				keys = append(keys, k)
			} else if len(uncertain) <= maxDrains {
				uncertain = append(uncertain, k)
			}
		case !k.hasHead():
			waits = waits || claims.skip(k.key)
		}
		if len(keys) > maxDrains {
			break
		}
	}
	return append(keys, uncertain...), waits
}

// inClaims returns the keys that can have records in an unsettled Fresh claim. It is never nil.
func (b *blockedKeys) inClaims(claims *openClaims) []string {
	keys := []string{}
	for key, k := range b.blocked {
		if !claims.settledThrough(k.waitsFor) {
			keys = append(keys, key)
		}
	}
	return keys
}

// busy reports whether any key has claimed successors.
func (b *blockedKeys) busy() bool {
	for _, k := range b.blocked {
		if k.claimed > 0 {
			return true
		}
	}
	return false
}

// skipEmpty advances the keys across two snapshots between which the lease has no events.
func (b *blockedKeys) skipEmpty(from, to snapshot) {
	for _, k := range b.blocked {
		if k.target == nil && k.base.text == from.text {
			k.base = to
		}
	}
}

// dropSkippedHeads applies the skips of operators: heads[i] has been discarded for keys[i].
func (b *blockedKeys) dropSkippedHeads(keys []string, heads []int64) {
	for i, key := range keys {
		if k := b.blocked[key]; k != nil && k.hasHead() && k.head == heads[i] {
			k.dropHead()
			k.caughtUp = false
		}
	}
}

// keep removes the keys of other lanes.
func (b *blockedKeys) keep(lanes store.LaneSet) {
	maps.DeleteFunc(b.blocked, func(_ string, k *blockedKey) bool { return !lanes.Has(k.lane) })
	b.rejoined = slices.DeleteFunc(b.rejoined, func(key string) bool { return !lanes.Has(outrider.Lane(key)) })
}

// absorb takes the keys of a lease that has no unsettled claims.
func (b *blockedKeys) absorb(other *blockedKeys) {
	b.rejoined = append(b.rejoined, other.rejoined...)
	for key, k := range other.blocked {
		k.waitsFor, k.blockedIn = 0, 0
		b.blocked[key] = k
	}
}
