package logstore

import (
	"context"
	"database/sql"
	"encoding/json"
	"math"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

// inspectTimeout limits each call that only reads for an operator.
var inspectTimeout = ctxtime.Limit(10 * time.Second)

// A view is the progress of some destinations at one time. The state of an event is computed from
// it, and from rows that are read later. Events only advance, so one can appear less advanced than
// it is, but never more.
type view struct {
	db           *database
	now          int64
	order        ordering
	names        []string // ascending
	destinations map[string]*destinationView
}

// destinationView is the progress of one destination.
type destinationView struct {
	name      string
	converted bool // the row layout served it, so the frozen state column applies
	start     startPosition
	leases    []store.LeaseStatus
	unheld    store.LaneSet
	lanes     [outrider.Lanes]leaseProgress
}

// leaseProgress has the positions of a lease.
type leaseProgress struct {
	base int64
	// Open lists the claims in flight. Each covers the positions in (From, To].
	Open []struct{ From, To int64 } `json:"open"`
	// Redo lists those of a previous owner that have not been claimed again.
	Redo []struct{ From, To int64 } `json:"redo"`
}

// inspect calls read within inspectTimeout. An empty destination selects all.
func (s *Store) inspect(ctx context.Context, action, destination string, read func(context.Context, *view) error) error {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	err := s.cfg.Server.Term().Run(ctx, func(ctx context.Context) error {
		v, err := s.readView(ctx, destination)
		if err != nil {
			return err
		}
		return read(ctx, v)
	})
	if err != nil {
		return s.errorf("%s: %w", action, err)
	}
	return nil
}

// readView reads the progress of a destination, or of all if it is empty.
func (s *Store) readView(ctx context.Context, destination string) (*view, error) {
	v, err := s.readLeases(ctx, destination)
	if err != nil {
		return nil, err
	}
	if err := s.loadNumber(ctx); err != nil {
		return nil, err
	}
	// The order is read after the leases, so it includes every position that they have passed.
	if v.order, err = readOrdering(ctx, s.database); err != nil {
		return nil, err
	}
	if d := v.destinations[v.order.converted()]; d != nil {
		d.converted = true
	}
	return v, v.readStarts(ctx)
}

// readLeases returns a view that has only the time and the leases.
func (s *Store) readLeases(ctx context.Context, destination string) (v *view, err error) {
	v = &view{db: s.database, destinations: map[string]*destinationView{}}
	if v.now, err = s.time(ctx); err != nil {
		return nil, err
	}
	type leaseRow struct {
		destination, owner              string
		id, lanes, lock, epoch, expires int64
		progress                        leaseProgress
	}
	var leases []leaseRow
	err = s.query(ctx, func(r *sql.Rows) (bool, error) {
		var l leaseRow
		var open []byte
		if err := r.Scan(&l.destination, &l.id, &l.lanes, &l.owner, &l.lock, &l.epoch, &l.expires, &l.progress.base, &open); err != nil {
			return false, err
		}
		err := json.Unmarshal(open, &l.progress)
		leases = append(leases, l)
		return true, err
	}, `select destination, lease, lanes, coalesce(owner, ''), coalesce(owner_lock, 0), epoch, coalesce(expires_at, 0), base, open
		from {leases} where ?1 = '' or destination = ?1 order by destination, lease`, destination)
	if err != nil {
		return nil, err
	}
	disconnected, err := s.members.disconnected(ctx)
	if err != nil {
		return nil, err
	}
	for _, l := range leases {
		v.addLease(l.destination, s.members.leaseStatus(l.id, l.lanes, l.epoch, l.owner, disconnected[l.lock], l.expires, v.now), l.progress)
	}
	return v, nil
}

func (v *view) addLease(destination string, status store.LeaseStatus, progress leaseProgress) {
	d := v.destinations[destination]
	if d == nil {
		d = &destinationView{name: destination}
		v.destinations[destination], v.names = d, append(v.names, destination)
	}
	d.leases = append(d.leases, status)
	d.unheld = store.Unheld(d.leases)
	for lane := range d.lanes {
		if status.Lanes.Has(lane) {
			d.lanes[lane] = progress
		}
	}
}

// lowestBase returns the position that all leases of the destination have passed.
func (d *destinationView) lowestBase() int64 {
	base := int64(math.MaxInt64)
	for i := range d.lanes {
		base = min(base, d.lanes[i].base)
	}
	return base
}

// noPayload is the inline limit of a read that needs no payload.
const noPayload = -1

// readEvents returns the events that a query of {columns} or {bare_columns} selects, with their positions.
func (v *view) readEvents(ctx context.Context, query string, args ...any) ([]row, error) {
	rows, err := scanEvents(ctx, v.db, v.now, query, args...)
	if err != nil {
		return nil, err
	}
	positions, err := v.order.positions(ctx, rowIDsOf(rows))
	for i, pos := range positions {
		rows[i].pos = pos
	}
	return rows, err
}

// eventsAfter returns the first events whose IDs are above after, without their content.
func (v *view) eventsAfter(ctx context.Context, after int64, limit int) ([]row, error) {
	return v.readEvents(ctx, `select {bare_columns} from `+v.db.dialect.eventsByID()+` where e.id > ?2 order by e.id limit ?3`, noPayload, after, limit)
}

// eventsWithIDs returns those of the events that exist. columns is {columns} or {bare_columns}.
// A payload that is larger than inline bytes is not read.
func (v *view) eventsWithIDs(ctx context.Context, columns string, inline int, ids []int64) (rows []row, err error) {
	for from := 0; from < len(ids); from += maxListSize {
		more, err := v.readEvents(ctx, eventsWithIDsSQL(v.db.dialect, columns), inline, idList(ids[from:min(from+maxListSize, len(ids))]))
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	return rows, nil
}

func eventsWithIDsSQL(d *dialect, columns string) string {
	return `select ` + columns + ` from ` + d.eventsByID() + ` where e.id in {list ?2} order by e.id`
}

// scanEvents is readEvents without the positions.
func scanEvents(ctx context.Context, db *database, now int64, query string, args ...any) (rows []row, err error) {
	if err := db.loadNumber(ctx); err != nil {
		return nil, err
	}
	sc := db.scanner(now)
	err = db.query(ctx, func(r *sql.Rows) (bool, error) {
		rows = append(rows, row{})
		return true, sc.scan(r, &rows[len(rows)-1])
	}, query, args...)
	return rows, err
}

func rowIDsOf(rows []row) []int64 {
	ids := make([]int64, len(rows))
	for i := range rows {
		ids[i] = rows[i].id
	}
	return ids
}
