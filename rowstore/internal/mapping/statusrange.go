package mapping

import (
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Range is a condition that one index can serve.
type Range struct {
	Table, Where string
	Args         []any
	// Lead has the terms with which ORDER BY must begin. They have one value in the
	// range, and keep PostgreSQL from following the primary key through the rows of other statuses.
	Lead []string
}

// From returns the part of a query that follows FROM.
func (r Range) From() string { return r.Table + ` where ` + r.Where }

// With returns the arguments of the range, followed by others.
func (r Range) With(args ...any) []any { return slices.Concat(r.Args, args) }

// And adds the end of a condition, which is empty or begins with " and ".
func (r Range) And(where string, args ...any) Range {
	r.Where += where
	r.Args = r.With(args...)
	return r
}

// Range returns the range of those of some rows that satisfy a condition.
func (k *Keys) Range(keys []SortKey, where string) Range {
	if len(keys) == 0 {
		return Range{Table: k.table.ByID, Where: `1 = 0`}
	}
	in, args := k.In(keys)
	return Range{Table: k.table.ByID, Where: k.table.Narrow(in, where), Args: args}
}

// StatusRange returns the rows with a status, for a query that sorts them by a column.
func (c *Conditions) StatusRange(value, sorted string) Range {
	t := c.table
	r := Range{Table: t.ByStatus, Where: c.StatusIs(value)}
	if sorted != t.ID || !t.needsLead(t.Status.Column, value) || t.IsAbsentStatus(value) {
		return r
	}
	r.Lead = []string{t.Qualified(t.Status.Column)}
	if value != "NULL" { // with a single value, PostgreSQL removes the status from the order
		r.Where = c.StatusIn([]string{value, value})
	}
	return r
}

// PendingByStatus is like StatusRange for the pending rows. It has one range for each of their values.
func (c *Conditions) PendingByStatus(sorted string) (ranges []Range) {
	t := c.table
	if t.Status == nil {
		r := Range{Table: t.ByStatus, Where: c.Pending}
		if t.Delivered == ByMark && sorted == t.ID && t.needsLead(t.PublishedAt, "is null") {
			r.Lead = []string{t.Qualified(t.PublishedAt)}
		}
		return []Range{r}
	}
	for _, value := range t.PendingValues() {
		ranges = append(ranges, c.StatusRange(value, sorted).And(c.allowed()))
	}
	return ranges
}

// OnlyUndelayed restricts a range to the rows that have no available_at.
func (c *Conditions) OnlyUndelayed(r Range, sorted string) Range {
	if t := c.table; t.SortsUndelayed(sorted) {
		r.Lead = append(slices.Clip(r.Lead), t.Qualified(t.AvailableAt))
	}
	return r.And(c.Undelayed())
}

// needsLead is false if a partial index has the order, because a Lead would hide that, and if
// the table keeps no finished rows.
func (t *Table) needsLead(column, value string) bool {
	return t.Kind() == outrider.Postgres && t.Delivered != ByDelete && !slices.ContainsFunc(t.Indexes, func(x sqldb.Index) bool {
		ordered := x.BeginsWith(t.ID) || x.BeginsWith(t.AvailableAt, t.ID)
		return ordered && x.Where != "" && x.Finds(column, value)
	})
}

// SortsEachStatus reports whether an index has the rows of every status in the order of a column.
func (t *Table) SortsEachStatus(column string) bool {
	return t.Status != nil && slices.ContainsFunc(t.Indexes, func(x sqldb.Index) bool {
		return x.Ordered && x.DefaultOrder && x.Where == "" && x.BeginsWith(t.Status.Column, column)
	})
}

// LacksStatusIndex reports whether the claimed or the failed rows can be found only by reading all rows.
func (t *Table) LacksStatusIndex() bool {
	lacks := func(value string) bool {
		return !slices.ContainsFunc(t.Indexes, func(x sqldb.Index) bool { return x.Finds(t.Status.Column, value) })
	}
	return !t.Builtin && (t.MarksClaims() && lacks(t.Status.Publishing) || t.HasFailedStatus() && lacks(t.Status.Failed))
}
