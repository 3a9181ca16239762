package pgstore

import (
	"sync"

	"github.com/outrider-dev/outrider/store"
)

// lease is a lease that a session owns. Except for claims that have not been started, the next
// owner can rebuild its state from the database.
type lease struct {
	fence
	log *eventLog

	// Only Claim uses these, and its calls do not overlap.
	scanner pageScanner
	duePoll duePoll

	mu sync.Mutex // guards leaseState, and is never held during a query
	leaseState
}

// leaseState is what a lease keeps in memory. Neither it nor its parts access the database.
type leaseState struct {
	pos     progress
	claims  openClaims
	keys    blockedKeys
	rows    stateRows
	sampler sampler

	shares map[string]int // reused by claimPage
}

func newLeaseState(stored position, redo []page) leaseState {
	return leaseState{
		pos:    newProgress(stored),
		claims: openClaims{redo: redo},
		keys:   blockedKeys{blocked: map[string]*blockedKey{}},
		rows:   stateRows{waiting: rowLanes{}, claimed: rowLanes{}, rebased: rowLanes{}},
		shares: map[string]int{},
	}
}

// skipEmpty advances across two snapshots between which the lease has no events, so that its
// queries do not begin further and further back. It reports whether the position should be written.
func (s *leaseState) skipEmpty(from, to snapshot) (save bool) {
	if !s.pos.skipEmpty(from, to, !s.claims.busy()) {
		return false
	}
	s.keys.skipEmpty(from, to)
	return s.pos.needsSaving()
}

// forget undoes claimPage for a claim and its successors.
func (s *leaseState) forget(first *freshClaim) {
	removed := s.claims.forget(first)
	if removed == nil {
		return
	}
	for _, f := range removed {
		for _, k := range f.overShare {
			if s.keys.blocked[k.key] == k {
				delete(s.keys.blocked, k.key)
			}
		}
	}
	s.pos.rewind(first.before)
}

// idle reports whether nothing is claimed, and the position is a single snapshot.
func (s *leaseState) idle() bool {
	return !s.claims.busy() && len(s.claims.redo) == 0 && !s.pos.inWindow() && !s.keys.busy() && len(s.rows.claimed) == 0
}

// mask returns lanes as the database stores them.
func mask(lanes store.LaneSet) int64 { return int64(lanes) }
