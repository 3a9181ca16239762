package pgstore

import (
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// claimPage makes a claim of the rows that a scan has found, and advances the read position.
func (s *leaseState) claimPage(scan *pageScan) (*freshClaim, error) {
	if scan.rewinds != s.claims.rewinds {
		return nil, errReadAgain // the events of the forgotten claims come first
	}
	f := &freshClaim{number: s.claims.last + 1, page: scan.page, before: s.pos.read, skipped: map[string]int64{}}
	if !scan.redo {
		f.page.Page = s.pos.nextPage()
		f.seen = s.sampler.idsOf(scan.found.rows)
	}
	var err error
	if f.after, err = scan.from.after(f.page); err != nil {
		return nil, err
	}
	// A reread page or a window uses an earlier snapshot, so newer events may exist. Watch has
	// already reported those, and will not do so again.
	more := scan.redo || scan.from.target != nil
	f.claim = &store.Claim{Lease: scan.params.Lease, Kind: store.Fresh, Driver: f, Redelivery: scan.redo, More: more}
	s.choose(f, scan)
	f.page.N = len(f.ids)
	if scan.redo {
		f.markRecovery()
	}
	s.claims.add(f)
	s.pos.read = f.after
	for key := range f.skipped {
		s.keys.drainable = s.keys.drainable || !s.keys.blocked[key].hasHead()
	}
	return f, nil
}

// choose adds the events that can be sent now. It blocks a key that exceeds its share.
func (s *leaseState) choose(f *freshClaim, scan *pageScan) {
	rows := scan.found.rows
	f.claim.Records, f.ids = scan.found.recs[:0], make([]int64, 0, len(rows)) // the records are compacted in place
	clear(s.shares)
	for i := range rows {
		switch r, key := &rows[i], rows[i].rec.Key; {
		case s.rows.rebased.has(r.id):
			f.rebased = append(f.rebased, rebasedRow{r.id, key})
		case s.keys.get(key) != nil:
			f.skipped[key] = lowest(f.skipped[key], r.id)
		case r.omitted():
		case r.later:
			r.rec = new(*r.rec)
			f.delayed = append(f.delayed, *r)
		case s.exceedsShare(key, scan.params.KeyShare):
			// The key is written when the page is settled. After a crash, the page is read again instead.
			k := &blockedKey{
				key: key, lane: r.rec.Lane, base: scan.from.base, target: new(f.after.end()), targetSaved: true,
				at: r.id - 1, low: r.id, blockedIn: f.number, waitsFor: f.number,
			}
			s.keys.blocked[key], f.skipped[key] = k, r.id
			f.overShare = append(f.overShare, k)
		default:
			f.add(r)
		}
	}
	clear(scan.found.recs[len(f.ids):])
}

// exceedsShare counts an event of a key.
func (s *leaseState) exceedsShare(key string, share int) bool {
	if share <= 0 || key == "" {
		return false
	}
	s.shares[key]++
	return s.shares[key] > share
}

func (f *freshClaim) add(r *row) {
	// A delayed event of a reread page may not have been due the first time, so later events can have overtaken it.
	if !f.claim.Redelivery || r.rec.AvailableAt.IsZero() {
		r.rec.Sequence = outrider.Sequence{Page: f.page.Page, Pos: r.id}
	}
	if f.page.Starts > 0 && r.id == f.page.One {
		r.rec.Starts = f.page.Starts
	}
	f.claim.Records, f.ids = append(f.claim.Records, *r.rec), append(f.ids, r.id)
}

// markRecovery applies the crash-recovery state of a reread page.
func (f *freshClaim) markRecovery() {
	pg := &f.page
	pg.Alone = pg.Limit == 1
	f.claim.Exclusive, f.claim.Alone = pg.Limit > 0, pg.Alone
	if !slices.Contains(f.ids, pg.One) {
		pg.Starts = 0
	}
	if pg.Alone && len(f.ids) == 1 {
		pg.One = f.ids[0]
	}
}
