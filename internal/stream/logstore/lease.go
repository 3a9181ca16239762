package logstore

import (
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// lease is the state of a lease that a session owns. Except for claims that have not been started,
// the next owner can rebuild it from the database.
type lease struct {
	fence
	ses       *session
	converted bool // the row layout served its destination before the conversion
	// unresolved reports that an ambiguous Advance may have started a page. Only claims use it.
	unresolved bool

	// mu guards the fields below. It is never held during a query.
	mu    sync.Mutex
	done  int64 // the position up to which claims are settled
	saved int64 // done, as stored in the database
	read  int64 // the position up to which events are claimed
	page  int64 // the last page number
	buf   []row // reused by the next scan

	open      []*freshClaim // unsettled, in order
	claims    int64         // the number of the last Fresh claim
	redo      []page        // to be read again before any new event
	inherited []page        // redo at the time of the acquisition

	blocked map[string]*blockedKey
	unsaved map[string]bool // keys of blocked that the database may not have
	// rejoined has the keys that are no longer blocked, with the position after which the lease
	// reads them again. rejoinSaved tells which of these positions the database has.
	rejoined    map[string]int64
	rejoinSaved map[string]bool
	drainable   bool // a Fresh claim skipped events that a Due claim can take

	claimed map[int64]bool     // the row IDs of claimed delivery state rows
	waiting map[int64]struct{} // the row IDs of waiting or claimed delivery state rows

	sampler   sampler
	stop      int64         // the position at which Fresh claims wait for a merge, or 0
	stopUntil time.Duration // by Backend.Elapsed
}

func newLease(ses *session) *lease {
	return &lease{
		fence:   fence{db: ses.db, member: ses.member},
		ses:     ses,
		blocked: map[string]*blockedKey{}, unsaved: map[string]bool{},
		rejoined: map[string]int64{}, rejoinSaved: map[string]bool{},
		claimed: map[int64]bool{}, waiting: map[int64]struct{}{},
	}
}

// busy reports whether a Fresh claim with records is unsettled. The caller holds mu.
func (l *lease) busy() bool {
	return slices.ContainsFunc(l.open, func(f *freshClaim) bool { return !f.empty() })
}

// exclusive reports whether a crash-recovery batch is unsettled. The caller holds mu.
func (l *lease) exclusive() bool {
	return slices.ContainsFunc(l.open, func(f *freshClaim) bool { return !f.empty() && f.claim.Exclusive })
}

// blocks reports whether Fresh claims must skip the event of a key at a position. The caller holds mu.
func (l *lease) blocks(key string, pos int64) bool {
	return l.blocked[key] != nil || pos <= l.rejoined[key]
}

// rejoin unblocks a key that has caught up with the lease. It waits for crash recovery, so that
// redelivered events keep their sequence. The caller holds mu.
func (l *lease) rejoin(k *blockedKey) bool {
	if k.hasHead() || k.at < k.last || l.read < k.at || len(l.redo) > 0 || !k.ready(l) {
		return false
	}
	delete(l.blocked, k.key)
	l.rejoined[k.key] = l.read
	delete(l.rejoinSaved, k.key)
	return true
}

// unsavedKeys returns the blocked keys that must be stored together with the position done, because
// nothing else shows that the lease has skipped their events. The caller holds mu.
func (l *lease) unsavedKeys(done int64) []*blockedKey {
	var keys []*blockedKey
	for key := range l.unsaved {
		switch k := l.blocked[key]; {
		case k == nil || !k.unsaved:
			delete(l.unsaved, key)
		case k.at < done:
			keys = append(keys, k)
		}
	}
	return keys
}

// mask returns lanes as the database stores them.
func mask(lanes store.LaneSet) int64 { return int64(lanes) }
