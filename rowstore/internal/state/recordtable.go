package state

import (
	"database/sql"
	"encoding/binary"
	"math"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// recordTable reads and writes the rows of {exceptions} that belong to one source, which are of one kind.
type recordTable[T interface{ encode() record }] struct {
	m      *mapping.Mapping
	source string
	decode func(record) T
}

const stateColumns = `row_id, event_key, lane, state, live, holds, slow, due_at, attempts, waited, starts, together, again, class, message, last_failed`

// scanRecords returns a function that scans stateColumns and further columns, and calls f.
func scanRecords(f func(record), more ...any) func(*sql.Rows) error {
	var r record
	var rowID, eventKey []byte
	dest := append([]any{&rowID, &eventKey, &r.lane, &r.state, &r.live, &r.holds, &r.slow, &r.dueAt, &r.attempts, &r.waited, &r.starts,
		&r.together, &r.again, &r.class, &r.message, &r.lastFailed}, more...)
	return func(rows *sql.Rows) error {
		err := rows.Scan(dest...)
		r.rowID, r.eventKey = mapping.SortKey(rowID), string(eventKey)
		f(r)
		return err
	}
}

// put inserts records. Of those that exist, it replaces only some columns, of which there must be at least one.
func (s *recordTable[T]) put(t *Tx, values []T, replaced ...string) error {
	const columns = 17
	for chunk := range slices.Chunk(values, 500) {
		args := make([]any, 0, columns*len(chunk))
		for _, value := range chunk {
			r := value.encode()
			args = append(args, s.source, []byte(r.rowID), []byte(r.eventKey), r.lane, r.state, sqldb.Bit(r.live), sqldb.Bit(r.holds), sqldb.Bit(r.slow), r.dueAt,
				min(r.attempts, math.MaxInt32), r.waited, r.starts, r.together, sqldb.Bit(r.again), r.class, r.message, r.lastFailed)
		}
		_, err := t.Exec(`insert into {exceptions} (source, `+stateColumns+`) values `+sqldb.Placeholders(len(chunk), columns)+t.Upsert(`source, row_id`, replaced...), args...)
		if err != nil {
			return err
		}
	}
	return nil
}

// each calls f for each row that follows FROM in a query.
func (s *recordTable[T]) each(q sqldb.Querier, f func(record), from string, args []any) error {
	return q.Rows(scanRecords(f), `select `+stateColumns+` from `+from, append([]any{s.source}, args...)...)
}

// Read returns the records of some rows. lock is a locking clause or "".
func (s *recordTable[T]) Read(q sqldb.Querier, keys []mapping.SortKey, lock string) (map[mapping.SortKey]T, error) {
	found := map[mapping.SortKey]T{}
	maxList := 999 // MariaDB converts a longer list to a join, which reads all rows of the source
	if s.m.Kind() == outrider.Postgres {
		maxList = mapping.MaxBatch
	}
	for chunk := range slices.Chunk(slices.Sorted(slices.Values(keys)), maxList) {
		// A range is much cheaper to plan than a list, but would lock other rows.
		where, args := `row_id between ? and ?`, []any{[]byte(chunk[0]), []byte(chunk[len(chunk)-1])}
		if lock != `` || !dense(chunk) {
			where, args = s.In(chunk)
		}
		err := s.each(q, func(r record) {
			if _, wanted := slices.BinarySearch(chunk, r.rowID); wanted {
				found[r.rowID] = s.decode(r)
			}
		}, s.m.ForceIndex(`{exceptions}`, `primary`)+` where source = ? and `+where+lock, args)
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}

// dense reports whether sorted keys are integer IDs that fill at least half of their range.
func dense(keys []mapping.SortKey) bool {
	first, last := []byte(keys[0]), []byte(keys[len(keys)-1])
	return len(keys) > 1 && len(first) == 8 && len(last) == 8 && binary.BigEndian.Uint64(last)-binary.BigEndian.Uint64(first) < 2*uint64(len(keys))
}

// In returns the condition on row_id for some rows. There must be at least one.
func (s *recordTable[T]) In(keys []mapping.SortKey) (string, []any) {
	values := make([]any, len(keys))
	for i, key := range keys {
		values[i] = []byte(key)
	}
	return s.m.InList(`row_id`, `bytea`, values)
}

// batchAfter returns the next MaintenanceBatch rows.
func (s *recordTable[T]) batchAfter(q sqldb.Querier, after mapping.SortKey) ([]mapping.SortKey, error) {
	return ReadKeys(q, `select row_id from {exceptions} where source = ? and row_id > ? order by row_id limit ?`, s.source, []byte(after), MaintenanceBatch)
}

// Update applies a SET clause to some rows.
func (s *recordTable[T]) Update(t *Tx, keys []mapping.SortKey, set string, args ...any) error {
	return s.exec(t, keys, `update {exceptions} set `+set, args)
}

// Delete deletes some rows.
func (s *recordTable[T]) Delete(t *Tx, keys []mapping.SortKey) error {
	return s.exec(t, keys, `delete from {exceptions}`, nil)
}

// DeleteAll deletes all rows of the source.
func (s *recordTable[T]) DeleteAll(t *Tx) error {
	_, err := t.Exec(`delete from {exceptions} where source = ?`, s.source)
	return err
}

func (s *recordTable[T]) exec(t *Tx, keys []mapping.SortKey, statement string, args []any) error {
	for chunk := range slices.Chunk(keys, mapping.MaxBatch) {
		in, list := s.In(chunk)
		if _, err := t.Exec(statement+` where source = ? and `+in, slices.Concat(args, []any{s.source}, list)...); err != nil {
			return err
		}
	}
	return nil
}
