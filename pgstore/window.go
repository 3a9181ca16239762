package pgstore

import (
	"context"
	"math"
	"strconv"

	"github.com/jackc/pgx/v5"
)

const (
	// firstXID is the lowest ID of a normal transaction. A position there includes no event.
	firstXID = 3
	// maxRescan is the number of settled IDs that a window scans again to find late rows in ID order.
	maxRescan = 500_000
)

// openWindow reads the first page of the events up to a snapshot.
func (s *pageScan) openWindow(ctx context.Context, target *snapshot) (err error) {
	s.from.target = target
	if s.from.top, err = s.log.highestID(ctx); err != nil {
		return err
	}
	return s.readWindow(ctx)
}

// readWindow reads the next page of a window, in ID order.
func (s *pageScan) readWindow(ctx context.Context) error {
	pos, from := s.from, s.from.at
	if from == 0 && (pos.hi > 0 || pos.base.xmax > firstXID) {
		first, err := s.lowestID(ctx, pos)
		if err != nil {
			return err
		}
		if from = first - 1; first == 0 {
			from = max(pos.hi, pos.top)
		}
	}
	to, err := s.readRange(ctx, from)
	if err != nil {
		return err
	}
	s.page = page{Base: pos.base.text, Snap: pos.target.text, From: from, Top: pos.top}
	if s.truncate(s.params.MaxRecords) {
		return nil
	}
	if to < pos.top {
		to, err = s.log.skipGap(ctx, to, pos.top)
	}
	s.page.To, s.page.Last = max(from, to), to == pos.top
	return err
}

// readRange reads the window's rows in (from, to], up to one more than fit the claim. A row that
// committed late has an ID up to hi. It is usually close to hi, so that one scan of the primary key
// finds both late and new rows.
func (s *pageScan) readRange(ctx context.Context, from int64) (to int64, err error) {
	sql, pos, limit := &s.log.db.sql, s.from, s.params.MaxRecords+1
	oldIDs, newIDs := pos.hi-from, int64(0)
	if oldIDs > maxRescan { // hi can be an explicit ID, far above the others
		assigned, err := s.log.assigned(ctx)
		if err != nil {
			return 0, err
		}
		oldIDs, newIDs = min(pos.hi, assigned.top)-from, min(pos.top, assigned.top)-pos.hi
	}
	listed, err := s.keyLanes.prepare(ctx, s.log.db.pool, s.params.Lease.Lanes, from, pos.top, s.params.MaxRecords)
	if err != nil {
		return 0, err
	}
	query, newer, again := s.query, sql.newer, sql.again
	if listed {
		query, newer, again = s.queryListed, sql.newerListed, sql.againListed
	}
	switch to = ahead(from, s.log.scanLimit, pos.top); {
	case from >= pos.hi:
		return to, query(ctx, newer, from, to, pos.target.text, limit)
	case oldIDs <= max(maxRescan, newIDs):
		return to, query(ctx, again, from, to, pos.target.text, pos.base.text, limit)
	}
	to = ahead(pos.hi, s.log.scanLimit, pos.top)
	err = s.query(ctx, sql.older, pos.base.xmax, pos.base.xipText(), pos.hi, from, pos.target.text, limit)
	if room := limit - len(s.found.rows); err == nil && room > 0 && !s.found.more {
		err = s.query(ctx, sql.newer, pos.hi, to, pos.target.text, room)
	}
	return to, err
}

// ahead returns min(id+n, top) without overflow.
func ahead(id, n, top int64) int64 {
	if top-id <= n {
		return top
	}
	return id + n
}

// windowStart is the search for the lowest ID of a window. If a claim times out during the search
// of a large backlog, the next claim continues it.
type windowStart struct {
	pos    position // with the window's target
	tx     uint64   // tx and id are those of the last examined row
	id     int64
	lowest int64 // so far, or 0
	done   bool
}

// continues reports whether the search began at a position.
func (w *windowStart) continues(pos position) bool {
	return w != nil && w.pos.base.text == pos.base.text && w.pos.hi == pos.hi
}

// lowestID returns the lowest ID of a window, or 0 if it has no rows.
func (s *pageScanner) lowestID(ctx context.Context, pos position) (int64, error) {
	if !s.start.continues(pos) || s.start.pos.target.text != pos.target.text {
		late, err := s.log.readID(ctx, s.log.db.sql.first, pos.base.xipText())
		if err != nil {
			return 0, err
		}
		s.start = &windowStart{pos: pos, tx: pos.base.xmax, id: math.MinInt64, lowest: late}
	}
	for !s.start.done {
		if err := s.start.step(ctx, s.log); err != nil {
			return 0, err
		}
	}
	return s.start.lowest, nil
}

// step examines the next rows in transaction order.
func (w *windowStart) step(ctx context.Context, log *eventLog) (err error) {
	var low, examined, id int64
	var tx string
	var b pgx.Batch
	b.Queue(log.db.sql.early, w.tx, w.id, log.scanLimit).QueryRow(func(r pgx.Row) error { return r.Scan(&low, &examined, &tx, &id) })
	if err := log.read(ctx, &b); err != nil {
		return err
	}
	w.lowest, w.id, w.done = lowest(w.lowest, low), id, examined < log.scanLimit
	w.tx, err = strconv.ParseUint(tx, 10, 64)
	return err
}
