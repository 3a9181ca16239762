package rowstore

import (
	"database/sql"
	"encoding/binary"
	"slices"
)

// parseIDs returns row IDs as query arguments, without the malformed ones.
func (e *events) parseIDs(rows []string) (ids []any) {
	for _, text := range rows {
		if id, ok := e.parseID(text); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

// rowTexts returns the row IDs of places.
func (e *events) rowTexts(ids []place) []string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = idText(e.idOf(id))
	}
	return texts
}

func placesOfRows(rows []*row) []place {
	ids := make([]place, len(rows))
	for i, r := range rows {
		ids[i] = r.at
	}
	return ids
}

// among returns those of some rows that exist and satisfy a condition.
func (e *events) among(t *tx, ids []place, where string) (found []place, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	in, args := e.in(ids)
	p := e.placeDest()
	err = t.rows(func(r *sql.Rows) error {
		err := r.Scan(p.dest()...)
		found = append(found, p.place())
		return err
	}, `select `+e.places()+` from `+e.byID+` where `+e.those(in, where), args...)
	return found, err
}

// readExceptions returns the exceptions of some rows. lock is a locking clause or "".
func readExceptions(t *tx, source string, ids []place, lock string) (map[place]*exception, error) {
	xs := map[place]*exception{}
	const maxList = 999 // MariaDB converts a longer list to a join, which reads all rows of the source
	for chunk := range slices.Chunk(slices.Sorted(slices.Values(ids)), maxList) {
		// A range is much cheaper to plan than a list, but would lock other rows.
		where, args := `row_id between ? and ?`, []any{[]byte(chunk[0]), []byte(chunk[len(chunk)-1])}
		if lock != `` || !densePlaces(chunk) {
			where, args = t.rowIDs(chunk)
		}
		err := t.rows(func(r *sql.Rows) error {
			x, err := scanException(r)
			if _, wanted := slices.BinarySearch(chunk, x.at); wanted {
				xs[x.at] = x
			}
			return err
		}, `select `+exceptionColumns+` from `+t.exceptionsBy(`primary`)+` where source = ? and `+where+lock, append([]any{source}, args...)...)
		if err != nil {
			return nil, err
		}
	}
	return xs, nil
}

// densePlaces reports whether sorted places are integer IDs that fill at least half of their range.
func densePlaces(ids []place) bool {
	first, last := []byte(ids[0]), []byte(ids[len(ids)-1])
	return len(ids) > 1 && len(first) == 8 && len(last) == 8 && binary.BigEndian.Uint64(last)-binary.BigEndian.Uint64(first) < 2*uint64(len(ids))
}

// lockedRow is a row without its content.
type lockedRow struct {
	row
	state string // a value of shownState
}

// lockStates locks some rows after their exceptions, as claims do, and reads their states.
func (e *events) lockStates(t *tx, ids []place) (rows []*lockedRow, err error) {
	xs, err := readExceptions(t, e.source, ids, ` order by row_id`+t.lock)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	lock := t.lock
	if e.Delivered == byNote { // the table can be read-only
		lock = ``
	}
	var state string
	to := scanner{events: e}.reader(&state)
	in, args := e.in(ids)
	err = t.rows(func(result *sql.Rows) error {
		r := &lockedRow{}
		err := to.scan(result, &r.row)
		r.x, r.state = xs[r.at], state
		if r.x != nil && r.x.state == discarded && state == published {
			r.state = discarded
		}
		rows = append(rows, r)
		return err
	}, `select `+e.bare+`, `+e.shownState()+` from `+e.byID+` where `+in+` order by `+e.table+`.`+e.col(e.ID)+lock, args...)
	return rows, err
}

// newException returns an exception without a state for a row.
func (r *row) newException() *exception {
	return &exception{at: r.at, key: r.rec.Key, lane: r.rec.Lane, attempts: r.rec.Attempts}
}
