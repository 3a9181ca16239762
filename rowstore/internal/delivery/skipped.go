package delivery

import (
	"maps"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// skippedRows are pending rows that a lease has read and cannot claim. It remembers them so that
// they are not read in full for every claim.
type skippedRows struct {
	waiting    map[mapping.SortKey]waitingRow // rows that wait for other rows of their key
	otherLanes map[mapping.SortKey]string     // the ordering keys of rows that belong to other leases

	pruned  int       // the number of rows after prune last removed rows that are not pending
	expired time.Time // when prune last removed rows because of their age
}

// waitingRow is a skipped row in one of the lease's lanes.
type waitingRow struct {
	key   string
	burst *burst // the burst to which it was added, or nil
	aged  int64  // the time at which it reaches min_age, in microseconds, or 0
}

func newSkippedRows() skippedRows {
	return skippedRows{waiting: map[mapping.SortKey]waitingRow{}, otherLanes: map[mapping.SortKey]string{}}
}

func (s *skippedRows) len() int { return len(s.waiting) + len(s.otherLanes) }

// add records a row that waits. in is the burst that contains it, or nil.
func (s *skippedRows) add(row mapping.SortKey, key string, in *burst) {
	s.waiting[row] = waitingRow{key: key, burst: in}
}

func (s *skippedRows) remove(row mapping.SortKey) { delete(s.waiting, row) }

func (s *skippedRows) addOtherLane(row mapping.SortKey, key string) { s.otherLanes[row] = key }

func (s *skippedRows) inOtherLane(row mapping.SortKey) bool { _, ok := s.otherLanes[row]; return ok }

// countByKey returns the number of rows of each ordering key.
func (s *skippedRows) countByKey() map[string]int {
	counts := map[string]int{}
	for _, w := range s.waiting {
		counts[w.key]++
	}
	for _, key := range s.otherLanes {
		counts[key]++
	}
	return counts
}

// removeKeys forgets the rows of some ordering keys, which must have no burst.
func (s *skippedRows) removeKeys(keys map[string]bool) {
	maps.DeleteFunc(s.waiting, func(_ mapping.SortKey, w waitingRow) bool { return keys[w.key] })
	maps.DeleteFunc(s.otherLanes, func(_ mapping.SortKey, key string) bool { return keys[key] })
	s.pruned = min(s.pruned, s.len())
}

// skippedLifetime, plus a millisecond for each row, is how long skipped rows are remembered. The
// application can change their keys or reuse their IDs.
const skippedLifetime = 10 * time.Second

// prune forgets rows that have expired, and whenever their number has doubled, those that are not
// among the first pending rows. It keeps the rows of current bursts, which would be queued twice.
func (s *skippedRows) prune(now time.Time, pending []mapping.SortKey, current bursts) {
	if now.Sub(s.expired) > skippedLifetime+time.Duration(s.len())*time.Millisecond {
		s.expired = now
		clear(s.otherLanes)
		maps.DeleteFunc(s.waiting, func(_ mapping.SortKey, w waitingRow) bool { return w.burst == nil })
	}
	if s.len() < 2*s.pruned+1000 {
		return
	}
	listed := setOf(pending)
	maps.DeleteFunc(s.waiting, func(row mapping.SortKey, w waitingRow) bool {
		return !listed[row] && (w.burst == nil || w.burst != current[w.key])
	})
	maps.DeleteFunc(s.otherLanes, func(row mapping.SortKey, _ string) bool { return !listed[row] })
	s.pruned = s.len()
}
