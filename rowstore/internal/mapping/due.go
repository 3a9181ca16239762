package mapping

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// DueColumn returns the column that shows when a pending task is due, or when it was last attempted.
func (s *Spec) DueColumn() string { return cmp.Or(s.NextAttempt, s.ClaimedAt) }

// PendingIndex returns the name of an index that orders the pending rows by some columns, or "".
func (t *Table) PendingIndex(columns ...string) string {
	marker, pending := t.PublishedAt, "is null"
	if t.Status != nil {
		marker, pending = t.Status.Column, t.Status.Pending
	}
	for _, x := range t.Indexes {
		partial := strings.Contains(x.Where, marker) && strings.Contains(strings.ToLower(x.Where), strings.ToLower(pending))
		if x.Ordered && (x.BeginsWith(append([]string{marker}, columns...)...) || partial && x.BeginsWith(columns...)) {
			return x.Name
		}
	}
	return ""
}

// LeadsIndex reports whether an index orders all rows by a column.
func (t *Table) LeadsIndex(column string) bool {
	return slices.ContainsFunc(t.Indexes, func(x sqldb.Index) bool { return x.Ordered && x.Where == "" && x.BeginsWith(column) })
}

// ClaimIndex returns the columns of the index that serves ClaimOrder, and their terms in CREATE INDEX.
// Both are nil without ClaimOrder or a status.
func (s *Spec) ClaimIndex(d sqldb.Dialect) (columns, terms []string) {
	if len(s.ClaimOrder) == 0 || s.Status == nil {
		return nil, nil
	}
	add := func(name, direction string) {
		if !slices.Contains(columns, name) {
			columns, terms = append(columns, name), append(terms, d.Quote(name)+direction)
		}
	}
	add(s.Status.Column, ``)
	for _, term := range s.ClaimOrder {
		name, desc, nulls := ParseClaimTerm(term)
		direction := ``
		if desc {
			direction = ` desc`
		}
		if nulls != "" && d.Kind() == outrider.Postgres { // the others have no such clause in an index
			direction += ` nulls ` + nulls
		}
		add(name, direction)
	}
	for _, name := range append(slices.Clip(s.Order), s.ID) {
		add(name, ``)
	}
	return columns, terms
}

// findDueKey returns the value of DueKey. An index on the claim order takes precedence, because
// claims would otherwise sort the backlog.
func (t *Table) findDueKey() []string {
	if t.NativeTasks {
		return []string{t.Type, t.NextAttempt}
	}
	if len(t.ClaimOrder) > 0 {
		if first, _, _ := ParseClaimTerm(t.ClaimOrder[0]); first != t.DueColumn() && first != t.AvailableAt && t.PendingIndex(first) != "" {
			return nil
		}
	}
	for _, key := range [][]string{{t.DueColumn(), t.AvailableAt}, {t.AvailableAt}, {t.DueColumn()}} {
		if t.PendingIndex(key...) != "" {
			return key
		}
	}
	return nil
}

// Reached restricts conditions to the rows whose time in a column is NULL or at least delay ago. For
// a column of DueKey, each case gets its own condition: with OR, a query can read the scheduled rows too.
func (c *Conditions) Reached(conditions []string, column string, delay time.Duration) (ranges []string) {
	if column == "" {
		return conditions
	}
	cases := append([]string{c.table.Qualified(column) + ` is null`}, c.Passed(column, delay)...)
	if !slices.Contains(c.table.DueKey, column) {
		cases = []string{`(` + strings.Join(cases, ` or `) + `)`}
	}
	for _, where := range conditions {
		for _, reached := range cases {
			ranges = append(ranges, where+` and `+reached)
		}
	}
	return ranges
}

// Passed returns disjoint conditions for a time that is at least delay ago. On SQLite, an integer
// column can also hold text, which follows the scheduled rows in an index.
func (c *Conditions) Passed(column string, delay time.Duration) []string {
	t, passed := c.table, c.times.Compare(column, `<=`, -delay)
	if !c.times.loose[column] || t.Columns[column].Class != sqldb.Integer || !slices.Contains(t.DueKey, column) {
		return []string{passed}
	}
	passed += ` and ` + t.Qualified(column)
	return []string{passed + ` <= ` + c.times.FromNow(column, -delay), passed + ` >= ''`}
}

// DueTasks returns disjoint conditions for the pending tasks that are due. delay is the time from
// DueColumn until then.
func (c *Conditions) DueTasks(delay time.Duration) []string {
	return c.Reached(c.Reached(c.PendingRanges(), c.table.DueColumn(), delay), c.table.AvailableAt, 0)
}

// IndexOrder returns the ORDER BY clause that makes PostgreSQL follow an index on some columns, and
// stop at the limit. The other databases need none, and MySQL would sort because of a column that is NULL.
func (t *Table) IndexOrder(columns ...string) string {
	if t.Kind() != outrider.Postgres || len(columns) == 0 {
		return ``
	}
	return ` order by ` + t.Quoted + `.` + strings.Join(t.quoteAll(columns), `, `+t.Quoted+`.`)
}

// SortsUndelayed reports whether available_at must precede a column in ORDER BY even where it is NULL.
// PostgreSQL does not otherwise recognize the order of an index on both.
func (t *Table) SortsUndelayed(column string) bool {
	return t.Kind() == outrider.Postgres && t.PendingIndex(t.AvailableAt, column) != ""
}
