package retention

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// timeIndex selects the candidates of a quick pass through an index on a time column. It misses a
// row whose time in that column is NULL, a placeholder, or later than its completion.
type timeIndex struct {
	*mapping.Mapping
	column string
	from   string   // the table, with a hint for the index
	ranges []string // disjoint conditions for the candidates, each a range of the index
}

// findTimeIndex returns nil if no index is suitable. It reads the catalog, because an index can be
// created or dropped while the store is open.
func findTimeIndex(t *state.Tx, m *mapping.Mapping, age time.Duration) (*timeIndex, error) {
	indexes, err := sqldb.Indexes(t, m.Dialect, m.Name)
	if err != nil {
		return nil, err
	}
	for _, column := range []string{m.PublishedAt, m.CreatedAt, cmp.Or(m.PublishedAt, m.ClaimedAt)} {
		for _, index := range indexes {
			ranges := candidateRanges(m, index, column, age)
			from := m.ForceIndex(m.Quoted, m.Quote(index.Name))
			// MySQL refuses a hint for an invisible index.
			if ranges != nil && (from == m.Quoted || t.Rows(nil, `select 1 from `+from+` limit 0`) == nil) {
				return &timeIndex{m, column, from, ranges}, nil
			}
		}
	}
	return nil, nil
}

// candidateRanges returns the ranges of an index with the finished rows whose time in a column is at
// least age ago, or nil if the index has no such ranges.
func candidateRanges(m *mapping.Mapping, index sqldb.Index, column string, age time.Duration) []string {
	if column == "" || !index.Ordered || index.Where != "" {
		return nil
	}
	// The lower bound omits placeholders. A cursor cannot hold MySQL's zero date.
	valid := m.Times.IndexRange(column, time.Date(1972, time.January, 1, 0, 0, 0, 0, time.UTC), time.Time{})
	old := m.Times.Compare(column, `<=`, -age) + valid
	switch {
	case valid == "":
		return nil
	case index.BeginsWith(column):
		return []string{old}
	case m.Status == nil || !index.BeginsWith(m.Status.Column, column):
		return nil
	}
	ranges := []string{m.Where.StatusIs(m.Status.Published) + ` and ` + old}
	if m.HasDiscardedStatus() {
		ranges = append(ranges, m.Where.StatusIs(m.Status.Discarded)+` and `+old)
	}
	return ranges
}

// timePosition is the last candidate that a pass has read.
type timePosition struct {
	column   string
	part     int    // an index of timeIndex.ranges
	time, id string // as text; empty at the start of a range
}

const timePositionFormat = timeCursor + "%q %d %q %q"

func (p timePosition) cursor() string {
	return fmt.Sprintf(timePositionFormat, p.column, p.part, p.time, p.id)
}

// position returns the first position unless the cursor belongs to these ranges.
func (x *timeIndex) position(cursor string) (p timePosition) {
	_, err := fmt.Sscanf(cursor, timePositionFormat, &p.column, &p.part, &p.time, &p.id)
	if err != nil || p.column != x.column || p.part < 0 || p.part >= len(x.ranges) {
		return timePosition{column: x.column}
	}
	return p
}

// candidates returns up to windowRows rows after a cursor, and the next cursor.
func (x *timeIndex) candidates(t *state.Tx, cursor string) (keys []mapping.SortKey, next string, err error) {
	p := x.position(cursor)
	where, args, err := x.window(t, p)
	if err != nil {
		return nil, "", err
	}
	scanner := x.Keys.Scanner()
	dest := scanner.Dest(&p.time)
	err = t.Rows(func(r *sql.Rows) error {
		err := r.Scan(dest...)
		keys = append(keys, scanner.Key())
		return err
	}, fmt.Sprintf(`select %s, %s from %s where %s order by %s, %s limit %d`,
		x.Keys.Columns(), x.timeText(), x.from, where, x.Qualified(x.column), x.Qualified(x.ID), windowRows), args...)
	switch {
	case err != nil:
		return nil, "", err
	case len(keys) == windowRows:
		p.id = x.Keys.RowID(keys[len(keys)-1])
		next = p.cursor()
	case p.part+1 < len(x.ranges):
		next = timePosition{column: x.column, part: p.part + 1}.cursor()
	}
	return keys, next, nil
}

// window returns the condition for the windowRows rows after a position, and any others with the
// last one's time. The end limits the rows to sort if the ID is not the next column of the index.
func (x *timeIndex) window(t *state.Tx, p timePosition) (where string, args []any, err error) {
	at, id := x.Qualified(x.column), x.Qualified(x.ID)
	where = x.ranges[p.part] + ` and ` + id + ` is not null`
	if after, ok := x.Keys.ParseListedID(p.id); ok && p.time != "" {
		where += fmt.Sprintf(` and %[1]s >= %[2]s and (%[1]s > %[2]s or %[3]s > ?)`, at, x.Literal(p.time), id)
		args = []any{after}
	}
	var end string
	err = t.Row([]any{&end}, fmt.Sprintf(`select %s from %s where %s order by %s limit 1 offset %d`, x.timeText(), x.from, where, at, windowRows-1), args...)
	if errors.Is(err, sql.ErrNoRows) {
		return where, args, nil
	}
	return where + ` and ` + at + ` <= ` + x.Literal(end), args, err
}

// timeText returns the stored time as text that converts back to the same value.
func (x *timeIndex) timeText() string {
	if x.Kind() == outrider.Postgres { // a cast would depend on DateStyle
		return `to_json(` + x.Qualified(x.column) + `) #>> '{}'`
	}
	return `cast(` + x.Qualified(x.column) + ` as char)`
}
