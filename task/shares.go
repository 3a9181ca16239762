package task

import (
	"math"
	"time"
)

// shares has the number of slots that some kinds can expect. It protects the kinds that do not claim ahead from
// those that do, and kinds with a rate from slow handlers, which would take each slot between two starts.
type shares []share

type share struct {
	kind  *kind
	slots int
}

// kept returns how many slots kind k must leave to the others, given how many each has.
func (s shares) kept(k *kind, has func(*kind) int) (n int) {
	for _, other := range s {
		if other.kind != k && other.kind.Priority >= k.Priority {
			n += max(0, other.slots-has(other.kind))
		}
	}
	return n
}

// shares returns those that apply to the tasks that are claimed ahead, or else to the others.
func (r *round) shares(ahead bool) (all shares) {
	for _, k := range r.kinds {
		if k.lookahead.active() || !ahead && (k.SharedRate == 0 || !k.idleAt.IsZero() || !r.batching) {
			continue
		}
		if n := r.shareOf(k); n > 0 {
			all = append(all, share{k, n})
		}
	}
	return all
}

func (r *round) shareOf(k *kind) int {
	equal := min(r.equalShare(), k.Concurrency)
	switch {
	case k.away, r.held[k.name] > 0, time.Until(k.later) > claimAhead:
		return 0
	case k.recentlyIdle():
		return k.busy // its groups may be full
	case !k.idleAt.IsZero():
		return max(1, k.busy) // a claim needs a free slot
	case k.SharedRate == 0:
		return equal
	}
	own := k.pacers[0]
	if r.queue.backlog(own, k).needed > claimAhead {
		return 0
	}
	return int(min(float64(equal), math.Ceil(k.SharedRate*(k.lookahead.took+r.claimWindow(own)).Seconds())))
}

func (s *scheduler) equalShare() int { return max(1, s.cfg.Concurrency/len(s.kinds)) }

func (k *kind) recentlyIdle() bool { return !k.idleAt.IsZero() && time.Since(k.idleAt) < maxIdle }

func (r *round) keptFrom(k *kind, ahead bool) int {
	return r.shares(ahead).kept(k, func(other *kind) int { return other.busy })
}

// freeFor returns how many tasks of a kind the worker can accept, and how many slots it keeps for other kinds instead.
// These never take the kind's own equal share.
func (r *round) freeFor(k *kind, ahead int) (free, kept int) {
	free = r.cfg.Concurrency + ahead - r.busy
	if ahead == 0 && r.prefetches && r.inherited == 0 {
		free = min(r.slotsForAhead(), r.queue.freeSlots(k), r.cfg.Concurrency+r.cfg.Prefetch-r.busy)
	}
	if slow := k.lookahead.took == 0 || k.lookahead.took > minClaimWindow; slow || ahead > 0 {
		own := max(0, r.equalShare()-k.busy)
		kept = min(r.keptFrom(k, ahead > 0), max(0, free-own))
	}
	return free - kept, kept
}
