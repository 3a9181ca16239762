package mapping

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// PendingRanges splits Pending by status value. An index on the status returns the rows of one
// value in order, whereas the combined condition would sort the whole backlog.
func (c *Conditions) PendingRanges() []string {
	if len(c.table.AlsoPending) == 0 {
		return []string{c.Pending}
	}
	var ranges []string
	for _, value := range c.table.PendingValues() {
		ranges = append(ranges, c.StatusIs(value)+c.notExcepted())
	}
	return ranges
}

// Undelayed returns the PendingQuery.Where for rows that have no available_at.
func (c *Conditions) Undelayed() string {
	if c.table.AvailableAt == "" {
		return ``
	}
	return ` and ` + c.table.Quote(c.table.AvailableAt) + ` is null`
}

// PendingQuery describes a query for the first pending rows.
type PendingQuery struct {
	Where    string // further conditions, beginning with " and "
	ByTime   string // a time column that takes precedence over the table's order
	TimeOnly bool   // leave rows with the same ByTime unordered
	Records  bool   // provide all columns of a record, not only those of the order
	Stored   bool   // sort times as they are stored, which an ordinary index supports
}

// FirstPending returns the part of a query that follows FROM, and its arguments. It is one
// statement, so all rows come from one snapshot.
func (c *Conditions) FirstPending(q PendingQuery, limit int) (from string, args []any) {
	t := c.table
	var sorted []*sqldb.Column
	if q.ByTime != "" {
		sorted = append(sorted, t.Columns[q.ByTime])
	}
	if !q.TimeOnly {
		sorted = append(append(sorted, t.OrderColumns...), t.IDColumn)
	}
	orderBy := func(table string) string {
		terms := make([]string, len(sorted))
		for i, column := range sorted {
			if terms[i] = table + `.` + t.Quote(column.Name); !q.Stored {
				terms[i] = strings.Join(c.times.SortTerms(column, terms[i]), `, `)
			}
		}
		return ` order by ` + strings.Join(terms, `, `) + ` limit ?`
	}
	if len(t.AlsoPending) == 0 {
		return t.ByStatus + ` where ` + c.Pending + q.Where + orderBy(t.Quoted), []any{limit}
	}
	var columns []string
	if q.Records {
		columns = t.quoteAll(t.RecordColumns())
	} else {
		for _, column := range sorted {
			columns = append(columns, t.Quote(column.Name))
		}
		slices.Sort(columns)
	}
	list := strings.Join(slices.Compact(columns), `, `)
	var branches []string
	for _, where := range c.PendingRanges() {
		branches = append(branches, `select * from (select `+list+` from `+t.ByStatus+` where `+where+q.Where+orderBy(t.Quoted)+`) branch`)
	}
	return `(` + strings.Join(branches, ` union all `) + `) merged` + orderBy(`merged`), slices.Repeat([]any{limit}, len(branches)+1)
}

func (t *Table) quoteAll(names []string) []string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = t.Quote(name)
	}
	return quoted
}
