package myorder

import (
	"cmp"
	"crypto/sha256"
	"database/sql"
	"fmt"
	"slices"
	"strconv"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// A Range selects events by position. In its SQL, outbox_events has the alias e.
type Range struct {
	// After and UpTo select the positions in (After, UpTo]. UpTo is limited to the End of the View.
	After, UpTo int64
	// Key, unless it is nil, selects the events of one key.
	Key []byte
	// Columns are selected after the position. They can be empty.
	Columns string
	// Joins and Where are optional, and Args are the arguments of Columns, Joins and Where.
	Joins, Where string
	Args         []any
	// Limit is the maximum number of events; 0 means no limit.
	Limit int
}

// A Statement is a query with its arguments.
type Statement struct {
	SQL  string
	Args []any
}

// Statements returns up to two queries that together select r: one for the events that are not
// late, and one for late events if r can contain any. Each is ordered by position, which is its
// first column, and applies the limit separately. They do not need a common snapshot.
func (v View) Statements(r Range) (statements []Statement) {
	r.UpTo = min(r.UpTo, v.End)
	if r.After>>Shift < r.UpTo>>Shift {
		statements = append(statements, v.inOrder(r))
	}
	if r.After < min(r.UpTo, v.LastLate) {
		statements = append(statements, late(r))
	}
	return statements
}

func (v View) inOrder(r Range) Statement {
	first, last := r.After>>Shift+1, r.UpTo>>Shift
	where := fmt.Sprintf("e.id between %d and %d", first, last)
	if open := v.gaps.within(first, last); len(open) > 0 {
		// IS NOT TRUE keeps the optimizer from computing the complement of many ranges.
		where += " and " + open.condition("e.id") + " is not true"
	}
	joins := ""
	if first<<Shift < v.LastLate {
		joins, where = " left join outbox_stream_late ol on ol.id = e.id", where+" and ol.id is null"
	}
	index := "primary"
	if r.Key != nil {
		index, where = "outbox_events_key_idx", where+fmt.Sprintf(" and e.order_key = x'%x'", r.Key)
	}
	return r.statement(fmt.Sprintf("e.id * %d", 1<<Shift), "outbox_events e force index ("+index+")"+joins, where, "e.id")
}

func late(r Range) Statement {
	index, where := "outbox_stream_late_position_idx", fmt.Sprintf("ol.position > %d and ol.position <= %d", r.After, r.UpTo)
	if r.Key != nil {
		index, where = "outbox_stream_late_key_idx", where+fmt.Sprintf(" and ol.key_hash = x'%x'", sha256.Sum256(r.Key))
	}
	return r.statement("ol.position",
		"outbox_stream_late ol force index ("+index+") join outbox_events e force index (primary) on e.id = ol.id", where, "ol.position")
}

func (r Range) statement(columns, from, where, order string) Statement {
	if r.Columns != "" {
		columns += ", " + r.Columns
	}
	if r.Where != "" {
		where += " and (" + r.Where + ")"
	}
	query := "select straight_join " + columns + " from " + from + " " + r.Joins + " where " + where + " order by " + order
	if r.Limit > 0 {
		query += " limit " + strconv.Itoa(r.Limit)
	}
	return Statement{query, r.Args}
}

// Read returns the events of r in position order. scan reads one row, whose first column is the
// position, and returns that position too.
func Read[T any](q sqldb.Querier, v View, r Range, scan func(*sql.Rows) (T, int64, error)) ([]T, error) {
	type positioned struct {
		event    T
		position int64
	}
	var found []positioned
	collect := func(rows *sql.Rows) error {
		event, position, err := scan(rows)
		found = append(found, positioned{event, position})
		return err
	}
	r.UpTo = min(r.UpTo, v.End)
	if r.After>>Shift < r.UpTo>>Shift {
		s := v.inOrder(r)
		if err := q.Rows(collect, s.SQL, s.Args...); err != nil {
			return nil, err
		}
		if r.Limit > 0 && len(found) == r.Limit {
			r.UpTo = found[r.Limit-1].position
		}
	}
	if r.After < min(r.UpTo, v.LastLate) {
		s := late(r)
		if err := q.Rows(collect, s.SQL, s.Args...); err != nil {
			return nil, err
		}
		slices.SortFunc(found, func(a, b positioned) int { return cmp.Compare(a.position, b.position) })
	}
	if r.Limit > 0 {
		found = found[:min(len(found), r.Limit)]
	}
	events := make([]T, len(found))
	for i, f := range found {
		events[i] = f.event
	}
	return events, nil
}

// list formats integers for an IN list.
func list(numbers []int64) string {
	var b []byte
	for i, n := range numbers {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendInt(b, n, 10)
	}
	return string(b)
}
