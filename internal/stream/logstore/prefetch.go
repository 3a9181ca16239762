package logstore

import (
	"database/sql"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/stream/myorder"
)

const (
	// recentAge is the time for which prefetched events are used. An event that is deleted or changed
	// during that time is still sent as it was read.
	recentAge = 250 * time.Millisecond
	// recentBytes limits the size of the prefetched events.
	recentBytes = 4 << 20
)

// Prefetch returns a receiver for one poll of MySQL's sequencer, or nil if it would not pay. The
// leases then claim those events without a query.
func (s *Store) Prefetch() myorder.Prefetch {
	if log := s.prefetchLog(); log != nil {
		return &prefetch{log: log}
	}
	return nil
}

func (db *database) prefetchLog() *sequencedLog {
	log, ok := db.log.(*sequencedLog)
	if !ok || db.number.Load() == 0 || log.eventSize.Load() > minInline {
		return nil
	}
	return log
}

// prefetch implements myorder.Prefetch.
type prefetch struct {
	log     *sequencedLog
	scanner *scanner
	rows    []row
}

func (p *prefetch) Columns() (string, []any) {
	return p.log.db.dialect.bind(`{columns}`, []any{minInline})
}

func (p *prefetch) Scan(rows *sql.Rows, first []any) (id, createdAt int64, err error) {
	if p.scanner == nil {
		p.scanner = p.log.db.scanner(p.log.lastTime.Load(), first...)
	}
	p.rows = append(p.rows, row{})
	r := &p.rows[len(p.rows)-1]
	err = p.scanner.scan(rows, r)
	return r.id, r.created.UnixMicro(), err
}

// keep discards the rows outside (after, upTo], and sets the positions of the others.
func (p *prefetch) keep(after, upTo int64) recentBatch {
	b := recentBatch{after: after, upTo: upTo, rows: p.rows[:0], readAt: p.log.db.backend.Elapsed()}
	for _, r := range p.rows {
		if r.id > after>>myorder.Shift && r.id <= upTo>>myorder.Shift {
			r.pos = r.id << myorder.Shift
			b.rows, b.bytes = append(b.rows, r), b.bytes+r.size
		}
	}
	p.rows = b.rows
	return b
}

func (p *prefetch) Sequenced(after, upTo int64) {
	b := p.keep(after, upTo)
	if len(b.rows) > 0 {
		p.log.eventSize.Store(int64(max(1, b.bytes/len(b.rows))))
	}
	p.log.recent.add(b)
}

// recentBatch has all events in (after, upTo].
type recentBatch struct {
	after, upTo int64
	rows        []row
	bytes       int
	readAt      time.Duration
}

// recentEvents keeps the latest prefetched events for the leases of all destinations.
type recentEvents struct {
	mu      sync.Mutex
	batches []recentBatch // each begins where the previous one ends
	bytes   int
}

func (e *recentEvents) add(b recentBatch) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if n := len(e.batches); n > 0 && e.batches[n-1].upTo != b.after {
		e.batches, e.bytes = nil, 0
	}
	e.batches, e.bytes = append(e.batches, b), e.bytes+b.bytes
	e.evict(b.readAt)
}

func (e *recentEvents) clear() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.batches, e.bytes = nil, 0
}

// evict removes the oldest batches until the rest is within the limits. The caller holds mu.
func (e *recentEvents) evict(now time.Duration) {
	for len(e.batches) > 0 && (e.bytes > recentBytes || now-e.batches[0].readAt > recentAge) {
		e.bytes -= e.batches[0].bytes
		e.batches[0], e.batches = recentBatch{}, e.batches[1:]
	}
}

// read appends copies of the first events in (after, upTo] to the empty slice rows, up to limit. It
// reports whether it has that whole range.
func (e *recentEvents) read(after, upTo int64, limit int, rows []row, now time.Duration) ([]row, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.evict(now)
	if n := len(e.batches); n == 0 || after < e.batches[0].after || upTo > e.batches[n-1].upTo {
		return rows, false
	}
	for _, b := range e.batches {
		for i := 0; b.upTo > after && i < len(b.rows) && len(rows) < limit; i++ {
			if r := b.rows[i]; r.pos > after && r.pos <= upTo {
				rows = append(rows, r.clone())
			}
		}
	}
	return rows, true
}

// clone returns a copy that a sink can change.
func (r row) clone() row {
	r.rec.Payload, r.rec.Headers = slices.Clone(r.rec.Payload), maps.Clone(r.rec.Headers)
	return r
}
