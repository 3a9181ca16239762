package logstore

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// pageScan reads the events of one Fresh claim.
type pageScan struct {
	l           *lease
	p           store.ClaimParams
	after, upTo int64 // the positions that it may read
	limit       int   // of records
	redo        *page // the page that it repeats, or nil

	// rows are all events of the lease's lanes up to the position end. Those that were not to be sent
	// at the time of the scan have no payload.
	rows []row
	end  int64
	more bool

	examined, records, bytes int
	anyBlocked               bool
	perKey                   map[string]int
}

// nextScan returns the scan for the lease's next page, or nil if the lease must not read now.
func (l *lease) nextScan(p store.ClaimParams) *pageScan {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &pageScan{l: l, p: p, after: l.read, upTo: unbounded, limit: p.MaxRecords}
	if len(l.redo) > 0 {
		redo := l.redo[0]
		s.after, s.upTo, s.redo = redo.From, redo.To, &redo
		if redo.Limit > 0 {
			if l.busy() {
				return nil // one crash-recovery batch at a time
			}
			s.limit = min(s.limit, redo.Limit)
		}
	} else {
		s.limit = l.ses.pageLimit(s.limit)
		if stop := l.mergeStop(); stop != 0 {
			s.upTo = stop
		}
		if l.exclusive() || s.after >= s.upTo {
			return nil
		}
	}
	s.rows, l.buf = l.buf[:0], nil
	s.anyBlocked, s.perKey = len(l.blocked)+len(l.rejoined) > 0, map[string]int{}
	return s
}

// minDividedPage is the size below which a page's commit slows a drain noticeably.
const minDividedPage = 2000

// pageLimit returns the most records of a new page. On MySQL, the destinations of a relay divide the
// limit of a claim among them, because the relay's memory during a drain grows with the sum of their pages.
func (ses *session) pageLimit(limit int) int {
	if ses.db.dialect.kind != outrider.MySQL {
		return limit
	}
	return min(limit, max(limit/max(1, len(ses.params.Destinations)), minDividedPage))
}

// outdated reports whether a claim was forgotten during the scan. The caller holds mu.
func (s *pageScan) outdated() bool {
	l := s.l
	if s.redo == nil {
		return l.read != s.after || len(l.redo) > 0
	}
	return len(l.redo) == 0 || l.redo[0] != *s.redo
}

const minInline = 4 << 10

// inlineLimit is the size up to which a payload is read together with its row.
func inlineLimit(p store.ClaimParams) int { return max(p.MaxBytes/p.MaxRecords, minInline) }

// run reads until the claim is full or no events remain.
func (s *pageScan) run(ctx context.Context) error {
	log := s.l.db.log
	end, err := log.read(ctx, span{after: s.after, upTo: s.upTo, inline: inlineLimit(s.p), need: s.need}, s.add)
	if err != nil {
		return err
	}
	if !s.more {
		s.end = end
		if s.redo != nil {
			if s.more, err = log.continuesAfter(ctx, s.upTo); err != nil {
				return err
			}
		}
	}
	var large []*row
	for i := range s.rows {
		if r := &s.rows[i]; r.large && !r.stripped && !r.later && !s.l.omits(r) {
			large = append(large, r)
		}
	}
	if len(large) == 0 {
		return nil
	}
	err = s.l.db.fetchPayloads(ctx, large)
	s.rows = slices.DeleteFunc(s.rows, func(r row) bool { return r.gone })
	return err
}

// need implements span.need. A lease with a part of the lanes must read more events than it keeps.
func (s *pageScan) need() (events, bytes int) {
	lanes := s.l.Lanes.Len()
	return min(s.limit-s.records, maxChunk) * outrider.Lanes / lanes, s.p.MaxBytes - s.bytes
}

// add takes the next event of the log, and reports whether the scan continues.
func (s *pageScan) add(r *row) bool {
	if s.l.Lanes.Has(r.rec.Lane) {
		switch {
		case s.blocked(r), !s.l.omits(r) && s.exceedsShare(r):
			r.stripped, r.rec.Payload = true, nil
		case r.later, s.l.omits(r):
			r.rec.Payload = nil
		case s.records == s.limit, s.records > 0 && s.bytes+r.size > s.p.MaxBytes:
			s.end, s.more = r.pos-1, true
			return false
		default:
			s.records++
			s.bytes += r.size
		}
		s.rows = append(s.rows, *r)
	}
	s.examined++
	s.end, s.more = r.pos, s.examined == 16*s.limit+1000 // limits the duration of a claim
	return !s.more
}

func (s *pageScan) blocked(r *row) bool {
	if !s.anyBlocked || r.rec.Unordered {
		return false
	}
	s.l.mu.Lock()
	defer s.l.mu.Unlock()
	return s.l.blocks(r.rec.Key, r.pos)
}

// exceedsShare counts an event toward the share of its key, and reports whether it is one too many.
func (s *pageScan) exceedsShare(r *row) bool {
	if s.p.KeyShare == 0 || r.rec.Unordered || r.later {
		return false
	}
	s.perKey[r.rec.Key]++
	return s.perKey[r.rec.Key] > s.p.KeyShare
}

// omits reports whether the lease advances past an event without sending it.
func (l *lease) omits(r *row) bool {
	return r.erased || r.marker.Reinserted() || r.settled && l.converted
}
