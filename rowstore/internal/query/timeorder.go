package query

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
)

// timeCursorPrefix begins a cursor in the order of time, which continues with MICROSECONDS/ID. It
// has the time because its row can be deleted.
const timeCursorPrefix = "created/"

// hasRandomIDs reports whether the order of the IDs can differ from that of time.
func hasRandomIDs(m *mapping.Mapping) bool { return m.IDColumn.Class != sqldb.Integer }

// sortsByTime reports whether an index has the rows of each status in the order of their creation.
func sortsByTime(m *mapping.Mapping) bool {
	return m.CreatedAt != "" && m.Times.Indexable(m.CreatedAt) && (m.LeadsIndex(m.CreatedAt) || m.SortsEachStatus(m.CreatedAt))
}

// sortedParts divides a table into the parts that an index has in the order of a column, if there is one.
func sortedParts(q sqldb.Querier, m *mapping.Mapping, column string) ([]string, error) {
	if m.LeadsIndex(column) || !m.SortsEachStatus(column) || m.Kind() == outrider.SQLite {
		return []string{`1 = 1`}, nil
	}
	return tablecheck.Statuses(q, m)
}

// cutTimeCursor moves the time of a cursor to q.afterTime, which also selects that order.
func (q *search) cutTimeCursor() {
	rest, ok := strings.CutPrefix(q.params.After, timeCursorPrefix)
	digits, id, _ := strings.Cut(rest, "/")
	if micros, err := strconv.ParseInt(digits, 10, 64); ok && err == nil && q.params.ByTime && q.o.CreatedAt != "" {
		q.inTimeOrder = true
		q.params.After, q.afterTime = id, time.UnixMicro(micros)
	}
}

// cursor returns the cursor after a row, or "" if id is nil.
func (q *search) cursor(id any, created time.Time) string {
	if !q.inTimeOrder || id == nil {
		return rowid.Format(id)
	}
	return fmt.Sprintf("%s%d/%s", timeCursorPrefix, created.UnixMicro(), rowid.Format(id))
}

// canOrderByTime reports whether a first page should be in the order of time, and need not sort many finished rows for it.
func (q *search) canOrderByTime(ctx context.Context) (bool, error) {
	m, p := q.o.Mapping, &q.params
	wanted := p.ByTime && hasRandomIDs(m) && m.HasFixedCreationTime() && !q.inKeyOrder && p.After+p.FromRow+p.ToRow == ""
	if !wanted || sortsByTime(m) || !q.includesHistory() || p.Rows != nil || p.Key != "" || m.Delivered == mapping.ByDelete {
		return wanted, nil
	}
	var rows int
	err := q.o.DB.Row(ctx, []any{&rows}, `select count(*) from (select 1 as one from `+m.Quoted+` limit ?) x`, countCap+1)
	return rows <= countCap, err
}

// lacksTimes reports whether a row of the plan has no creation time, which no cursor could select.
func (q *search) lacksTimes(ctx context.Context) (bool, error) {
	o := q.o
	missing := o.Qualified(o.CreatedAt)
	if !o.Times.Indexable(o.CreatedAt) {
		missing = o.Times.Micros(o.CreatedAt)
	} else if !o.Columns[o.CreatedAt].Nullable {
		return false, nil
	}
	for _, r := range q.sources() {
		if found, err := o.Keys.Select(o.DB.With(ctx), r.From()+` and (`+missing+`) is null limit 1`, r.Args...); err != nil || len(found) > 0 {
			return true, err
		}
	}
	return false, nil
}

// afterInTime restricts a range to the rows that follow the cursor, and returns the terms of their order.
func (q *search) afterInTime(r mapping.Range) (mapping.Range, []string) {
	o := q.o
	micros, id := o.Times.Micros(o.CreatedAt), o.Qualified(o.ID)
	terms := []string{o.Qualified(o.CreatedAt), id}
	if !o.Times.Indexable(o.CreatedAt) {
		terms[0] = micros
	}
	if q.after == nil {
		return r, terms
	}
	operator, indexed := `>`, o.Times.IndexRange(o.CreatedAt, q.afterTime, time.Time{})
	if q.params.Descending {
		operator, indexed = `<`, o.Times.IndexRange(o.CreatedAt, time.Time{}, q.afterTime)
	}
	return r.And(indexed+fmt.Sprintf(` and (%[1]s %[2]s %[3]d or %[1]s = %[3]d and %[4]s %[2]s ?)`, micros, operator, q.afterTime.UnixMicro(), id), q.after), terms
}
