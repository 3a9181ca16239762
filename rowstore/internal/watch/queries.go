package watch

import (
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// RangeRows is the number of rows that a poll reads of a range. A range is the part of a query
// between FROM and LIMIT.
const RangeRows = 100

// checksums has, for each database, an aggregate of the IDs in column x.
var checksums = map[outrider.Dialect]string{
	outrider.MySQL:    `cast(coalesce(bit_xor(crc32(x)), 0) as signed)`,
	outrider.Postgres: `coalesce(bit_xor(hashtextextended(x::text, 0)), 0)`,
	outrider.SQLite:   `coalesce(sum(length(x) + unicode(substr(x, -1))), 0)`,
}

// idQuery selects IDs as column x.
type idQuery struct {
	text string
	args []any
}

// pendingEvents selects the first or the last pending events.
func pendingEvents(m *mapping.Mapping, last bool, limit int) idQuery {
	from, args := m.Where.FirstPending(mapping.PendingQuery{Where: m.Where.Undelayed() + m.Where.Aged, Stored: true, Reverse: last}, limit)
	return idQuery{`select ` + m.Quote(m.ID) + ` as x from ` + from, args}
}

// backlogEnds selects RangeRows pending events at each end. It is zero if new events can be anywhere
// between them, or if only SQLite's weak checksum would show them.
func backlogEnds(m *mapping.Mapping) idQuery {
	if !appendsEvents(m) || m.Kind() == outrider.SQLite && m.IDColumn.Class != sqldb.Integer {
		return idQuery{}
	}
	first, last := pendingEvents(m, false, RangeRows), pendingEvents(m, true, RangeRows)
	return idQuery{`select x from (` + first.text + `) head union select x from (` + last.text + `) tail`, slices.Concat(first.args, last.args)}
}

// appendsEvents reports whether a row normally becomes pending after the rows that precede it.
func appendsEvents(m *mapping.Mapping) bool {
	first := m.IDColumn
	if len(m.OrderColumns) > 0 {
		first = m.OrderColumns[0]
	}
	increases := first.AutoIncrement || first.Name == m.CreatedAt || m.Kind() == outrider.SQLite && first.PrimaryKey
	return increases && m.Where.Matching == `` && len(m.Except)+len(m.IgnoreStatus) == 0
}

// selectIDs selects the first IDs of each range as column x.
func selectIDs(m *mapping.Mapping, ranges []string) string {
	branches := make([]string, len(ranges))
	for i, from := range ranges {
		branches[i] = `select ` + m.Quote(m.ID) + ` as x from ` + from + ` limit ` + strconv.Itoa(RangeRows)
		if len(ranges) > 1 {
			branches[i] = `select x from (` + branches[i] + `) branch`
		}
	}
	return strings.Join(branches, ` union all `)
}

// checksumOf returns the expression for a checksum of some ranges. It is 0 if they are empty.
func checksumOf(m *mapping.Mapping, ranges []string) string {
	if len(ranges) == 0 {
		return `0`
	}
	return `(select ` + checksums[m.Kind()] + ` from (` + selectIDs(m, ranges) + `) due)`
}

// dueEvents returns the ranges of the delayed events that are due, if an index separates them from the scheduled ones.
func dueEvents(o *state.Outbox) (ranges []string) {
	m := o.Mapping
	if m.PendingIndex(m.AvailableAt) == "" {
		return nil
	}
	status := m.Where.SortedBy(m.AvailableAt)
	for _, where := range status.PendingRanges() {
		ranges = append(ranges, m.ByStatus+` where `+where+m.Where.Aged+` and `+m.Times.Compare(m.AvailableAt, `<=`, 0)+status.IndexOrder(m.AvailableAt))
	}
	return ranges
}

// summaryQuery selects summary.lastID, pending and checksum, and then more columns. ids selects the polled rows.
func summaryQuery(m *mapping.Mapping, ids, more string) string {
	lastID := `0`
	if m.IDColumn.Class == sqldb.Integer {
		lastID = `coalesce((` + newestQuery(m) + `), 0)`
	}
	return `select ` + lastID + `, count(*), ` + checksums[m.Kind()] + more + ` from (` + ids + `) w`
}

// newestQuery selects a value of the newest row. It runs between polls that are slow, as in a table
// that keeps all rows and has no status. It is empty if it could cost more than a poll.
func newestQuery(m *mapping.Mapping) string {
	switch {
	case m.IDColumn.Class == sqldb.Integer:
		return `select max(` + m.Quote(m.ID) + `) from ` + m.Quoted
	case m.LeadsIndex(m.CreatedAt):
		return `select max(` + m.Quote(m.CreatedAt) + `) from ` + m.Quoted
	}
	return ``
}
