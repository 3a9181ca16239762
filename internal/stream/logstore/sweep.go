package logstore

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/store"
)

// sample lists the events of some lanes that a lease read in one page.
type sample struct {
	lanes store.LaneSet
	page  page
	seen  []int64 // row IDs
}

// sampler keeps one settled page for the next sweep. The lease's mu guards it.
type sampler struct {
	wanted bool
	sample *sample
}

func (s *sampler) offer(lanes store.LaneSet, f *freshClaim) {
	if s.wanted && len(f.seen) > 0 {
		s.wanted, s.sample = false, &sample{lanes, f.page, f.seen}
	}
}

const (
	sweepRows    = 100_000 // per page
	sweepTimeout = 30 * time.Second
)

// Sweep implements store.Sweeper. For each lease, it reads one page again that was settled since the
// last sweep. A new row in it was inserted with an explicit ID that the lease had already passed.
func (ses *session) Sweep(ctx context.Context) (missed store.Swept, err error) {
	ctx, cancel := context.WithTimeout(ctx, sweepTimeout)
	defer cancel()
	for _, l := range ses.leases.All() {
		l.mu.Lock()
		s := l.sampler.sample
		l.sampler = sampler{wanted: true}
		l.mu.Unlock()
		if s == nil {
			continue
		}
		slices.Sort(s.seen)
		err := ses.db.log.keys(ctx, s.page.From, s.page.To, sweepRows, func(id int64, key string) {
			if _, seen := slices.BinarySearch(s.seen, id); !seen && s.lanes.Has(laneOf(id, key)) {
				missed.Add(l.Destination, strconv.FormatInt(id, 10))
			}
		})
		if ses.term.Ended() { // the page may have been read from another server
			return store.Swept{}, dbserver.ErrChanged
		}
		if err != nil {
			return missed, ses.db.errorf("sweep of lease %d: %w", l.ID, err)
		}
	}
	return missed, nil
}
