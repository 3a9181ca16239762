package rowstore

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strconv"
)

// An orphaned row has the claimed status, no relay holds it, and its claim does not expire.
// Another publisher may be sending it, so only an operator releases it.

// neverExpires is the condition that a row is claimed, and that its claim time is unknown or
// more than StuckAfter in the future.
func (e *events) neverExpires() string {
	if e.ClaimedAt == "" {
		return e.hand
	}
	at := `(` + e.micros(e.columns[e.ClaimedAt]) + `)`
	return e.hand + ` and (` + at + ` is null or ` + at + ` > ` + e.now + ` + ` + strconv.FormatInt(e.StuckAfter.Microseconds(), 10) + `)`
}

// unowned returns the rows of a query that no relay holds and that are not isolated.
func (s *Store) unowned(t *tx, from string, args ...any) (ids []place, err error) {
	p := s.events.placeDest()
	err = t.rows(func(r *sql.Rows) error {
		err := r.Scan(p.dest()...)
		ids = append(ids, p.place())
		return err
	}, `select `+s.events.places()+` from `+from, args...)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	ours, err := s.ours(t)
	return slices.DeleteFunc(ids, func(id place) bool { return ours[id] }), err
}

// orphansAmong returns those of some rows that are orphaned. lock is the locking clause, if any.
func (s *Store) orphansAmong(t *tx, ids []place, lock string) ([]place, error) {
	e := s.events
	if !e.marks() || len(ids) == 0 {
		return nil, nil
	}
	in, args := e.in(ids)
	return s.unowned(t, e.byID+` where `+e.those(in, e.neverExpires())+lock, args...)
}

// findOrphans sets v.orphans.
func (v *view) findOrphans(ctx context.Context) error {
	e := v.s.events
	if !e.marks() {
		return nil
	}
	return v.s.read(ctx, func(q querier) error {
		t := &tx{db: v.s.db, ctx: ctx, tx: q}
		ids, err := v.s.unowned(t, e.scan+` where `+e.neverExpires()+` limit ?`, countCap)
		if err != nil {
			return err
		}
		// Read them again: a row that was settled between the two queries also has no owner.
		v.orphans, err = v.s.orphansAmong(t, ids, ``)
		slices.Sort(v.orphans)
		return err
	})
}

// stuck reports whether a claimed row has no live owner. Tasks have no leases. Without
// claimed_at, an orphan cannot be distinguished from another publisher's current work.
func (v *view) stuck(id place, laneUnheld bool) bool {
	_, orphan := slices.BinarySearch(v.orphans, id)
	return orphan && v.s.events.ClaimedAt != "" || laneUnheld && !v.s.events.hasWorkers()
}

// orphanWarnings reports orphaned rows in Status.
func (v *view) orphanWarnings() []string {
	if len(v.orphans) == 0 {
		return nil
	}
	e := v.s.events
	cause := "no claimed_at column is mapped"
	if e.ClaimedAt != "" {
		cause = "column " + e.ClaimedAt + " is NULL, invalid or in the future"
	}
	return []string{fmt.Sprintf("table %s, %s: status %s will not expire because %s; unless another process is working on a row, release it with outrider retry ROW",
		e.Name, e.rowList(v.orphans), e.Status.Publishing, cause)}
}
