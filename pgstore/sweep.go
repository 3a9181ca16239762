package pgstore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

const (
	maxSampleRows = 10_000 // a larger window is not sampled
	sweepRows     = 10_000 // rows after a checkpoint that a sweep examines
	sweepFar      = 100    // explicit IDs that a checkpoint lists
)

// sample has the IDs that a lease has read between two snapshots.
type sample struct {
	lanes      store.LaneSet
	base, snap string
	seen       []int64
}

// checkpoint is a settled position, with the IDs that its events can have.
type checkpoint struct {
	lanes store.LaneSet
	base  string
	ids   assignedIDs
}

// sampler collects the evidence for the next sweep of a lease.
type sampler struct {
	wanted     bool
	partial    *sample // of the current window
	complete   *sample
	checkpoint *checkpoint
}

// idsOf returns nil unless a sample is wanted.
func (s *sampler) idsOf(rows []row) []int64 {
	if !s.wanted {
		return nil
	}
	ids := make([]int64, len(rows))
	for i := range rows {
		ids[i] = rows[i].id
	}
	return ids
}

// add adds a settled page to the sample of its window.
func (s *sampler) add(f *freshClaim) {
	lanes := f.claim.Lease.Lanes
	switch {
	case !s.wanted || f.seen == nil:
		s.partial = nil
		return
	case f.before.target == nil:
		s.partial = &sample{lanes, f.page.Base, f.page.Snap, f.seen}
	case s.partial == nil, s.partial.lanes != lanes, s.partial.base != f.page.Base, s.partial.snap != f.page.Snap:
		s.partial = nil
		return
	default:
		s.partial.seen = append(s.partial.seen, f.seen...)
	}
	switch {
	case len(s.partial.seen) > maxSampleRows:
		s.partial = nil
	case f.page.Last && len(s.partial.seen) > 0:
		s.complete, s.partial, s.wanted = s.partial, nil, false
	}
}

// Sweep implements store.Sweeper, with two queries that are independent of claims. One finds rows of
// a settled window that the lease did not read. The other finds rows that were inserted after a
// checkpoint with the ID of an earlier or a future transaction.
func (ses *session) Sweep(ctx context.Context) (_ store.Swept, err error) {
	defer ses.db.explain(&err)
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	var out store.Swept
	for _, l := range ses.leases.All() {
		rows, err := l.sweep(ctx)
		if err != nil {
			return out, fmt.Errorf("pgstore: sweep of lease %d: %w", l.ID, err)
		}
		for _, id := range rows {
			out.Add(l.Destination, itoa(id))
		}
	}
	return out, nil
}

func (l *lease) sweep(ctx context.Context) (missed []int64, err error) {
	l.mu.Lock()
	window, last := l.sampler.complete, l.sampler.checkpoint
	l.sampler.complete, l.sampler.checkpoint, l.sampler.wanted = nil, nil, true
	next := checkpoint{lanes: l.Lanes, base: l.pos.done.base.text}
	l.mu.Unlock()
	if window != nil {
		if missed, err = window.missed(ctx, l.db); err != nil {
			return nil, err
		}
	}
	if last != nil {
		ids, err := queryIDs(ctx, l.db.pool, l.db.sql.behind, mask(last.lanes), last.ids.top, last.base, l.Destination, last.ids.explicit)
		if err != nil {
			return nil, err
		}
		missed = append(missed, ids...)
	}
	if len(missed) > 0 { // the evidence is invalid after a takeover or a rebase
		var owned bool
		err := l.db.pool.QueryRow(ctx, `select exists (select from outbox_leases where lease = $1 and epoch = $2)`, l.ID, l.Epoch).Scan(&owned)
		if err != nil || !owned {
			return nil, err
		}
	}
	// The IDs are read after the position, so that they include all of its events.
	if next.ids, err = l.log.assigned(ctx); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sampler.checkpoint = &next
	slices.Sort(missed)
	return slices.Compact(missed), nil
}

// missed returns the rows of the window that are not in the sample.
func (s *sample) missed(ctx context.Context, db *database) ([]int64, error) {
	base, err := parseSnapshot(s.base)
	if err != nil {
		return nil, err
	}
	snap, err := parseSnapshot(s.snap)
	if err != nil {
		return nil, err
	}
	return queryIDs(ctx, db.pool, db.sql.unseen, mask(s.lanes), base.xmax, base.xipText(), snap.xmax, snap.text, s.seen)
}
