package pgstore

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// pageScanner has what a lease keeps from one scan to the next.
type pageScanner struct {
	log      *eventLog
	reader   *reader
	lastSize int // the expected number of rows
	start    *windowStart
	keyLanes keyLanes
}

// pageScan reads one page of events. It does not use the state of its lease.
type pageScan struct {
	*pageScanner
	params  store.ClaimParams
	from    position  // gets a target if the scan opens a window
	stop    *snapshot // see progress.stop
	redo    bool      // page is given, and is read again
	rewinds int64     // openClaims.rewinds before the scan

	page       page
	found      *batch
	emptyUntil *snapshot // set instead of page if the lease has no events up to this snapshot
}

func (s *pageScan) atMergeStop() bool {
	return s.stop != nil && s.from.target == nil && s.from.base.text == s.stop.text
}

func (s *pageScan) run(ctx context.Context) (err error) {
	s.found = s.log.takeBatch()
	switch {
	case s.redo:
		err = s.readAgain(ctx)
	case s.from.target != nil:
		err = s.readWindow(ctx)
	case s.stop != nil:
		err = s.openWindow(ctx, s.stop)
	case s.start.continues(s.from):
		s.from = s.start.pos
		err = s.readWindow(ctx)
	default:
		err = s.readNew(ctx)
	}
	if s.emptyUntil == nil {
		s.lastSize = len(s.found.rows) + 1
	}
	return err
}

// readNew reads the events between the position and the current snapshot. It opens a window unless they fit in one page.
func (s *pageScan) readNew(ctx context.Context) error {
	sql, base, limit := &s.log.db.sql, s.from.base, s.params.MaxRecords+1
	probe := s.probeRows(limit)
	var now snapshot
	var examined int64
	var b pgx.Batch
	b.Queue(`begin isolation level repeatable read read only`)
	b.Queue(`select pg_current_snapshot()::text`).QueryRow(func(r pgx.Row) error { return r.Scan(&now) })
	s.queue(&b, sql.fresh, base.xmax, limit, probe)
	if len(base.xip) > 0 {
		s.queue(&b, sql.late, base.xipText(), limit, probe)
	}
	if s.params.Lease.Lanes != store.AllLanes || int64(limit) > probe { // a short result can then be incomplete
		b.Queue(sql.many, base.xmax, base.xipText(), probe).QueryRow(func(r pgx.Row) error { return r.Scan(&examined) })
	}
	b.Queue(`commit`) // the check of the partitions needs a later snapshot
	if err := s.log.read(ctx, &b); err != nil {
		return err
	}
	switch rows := s.found.rows; {
	case len(rows) > s.params.MaxRecords || bytesOf(rows) > s.params.MaxBytes || examined >= probe:
		s.log.recycle(s.found)
		s.found = s.log.takeBatch()
		return s.openWindow(ctx, &now)
	case len(rows) == 0:
		s.emptyUntil = &now
	default:
		s.found.sort()
		s.page = page{Base: base.text, Snap: now.text, From: rows[0].id - 1, To: rows[len(rows)-1].id, Last: true}
	}
	return nil
}

// probeRows returns how many rows of all lanes readNew examines before it concludes that there is
// a backlog. That is twice as many as fill a page of limit rows if the keys are evenly distributed.
func (s *pageScan) probeRows(limit int) int64 {
	const atLeast = 20_000
	return min(s.log.scanLimit, max(atLeast, 2*int64(limit)*outrider.Lanes/int64(s.params.Lease.Lanes.Len())))
}

// readAgain reads a page that was claimed before, or its next crash-recovery batch.
func (s *pageScan) readAgain(ctx context.Context) error {
	pg, limit := &s.page, s.params.MaxRecords
	if pg.Limit > 0 {
		limit = min(limit, pg.Limit)
	}
	if err := s.query(ctx, s.log.db.sql.again, pg.From, pg.To, pg.Snap, pg.Base, limit+1); err != nil {
		return err
	}
	s.truncate(limit)
	return nil
}

// truncate ends the page at the last row that fits the claim. It reports whether rows remain after it.
func (s *pageScan) truncate(limit int) bool {
	rows := s.found.rows
	n := countFitting(rows[:min(len(rows), limit)], s.params.MaxBytes)
	if n == len(rows) && !s.found.more {
		return false
	}
	s.found.cut(n)
	s.page.To, s.page.Last = rows[n-1].id, false
	return true
}

// queue adds a statement whose rows are appended to found. args begin at $3.
func (s *pageScan) queue(b *pgx.Batch, sql string, args ...any) {
	b.Queue(sql, append([]any{mask(s.params.Lease.Lanes), inlineLimit(s.params)}, args...)...).Query(s.collect)
}

func (s *pageScan) collect(r pgx.Rows) error {
	return s.reader.rows(r, s.found, s.params.MaxBytes, s.lastSize)
}

func (s *pageScan) query(ctx context.Context, sql string, args ...any) error {
	var b pgx.Batch
	s.queue(&b, sql, args...)
	return s.log.read(ctx, &b)
}

// queryListed is query for a statement whose last two parameters are the lists of keyLanes.
func (s *pageScan) queryListed(ctx context.Context, sql string, args ...any) error {
	var b pgx.Batch
	b.Queue(customPlanSQL)
	s.queue(&b, sql, append(args, s.keyLanes.own, s.keyLanes.other)...)
	return s.log.read(ctx, &b)
}
