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
	// range; see Conditions.SortedBy.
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

// StatusRange returns the rows with a status, for a search that sorts them by a column.
func (c *Conditions) StatusRange(value, sorted string) Range {
	status := c.searchedBy(sorted, value)
	return status.rangeOf(status.StatusIs(value))
}

// PendingByStatus is like StatusRange for the pending rows. It has one range for each of their values.
func (c *Conditions) PendingByStatus(sorted string) (ranges []Range) {
	if c.table.Status == nil {
		return []Range{c.searchedBy(sorted, "is null").rangeOf(c.Pending)}
	}
	for _, value := range c.table.PendingValues() {
		ranges = append(ranges, c.StatusRange(value, sorted).And(c.allowed()))
	}
	return ranges
}

// searchedBy is SortedBy for an operator's search. Unlike a claim, that can afford to sort the rows
// of a status if no index has them in the order of their IDs.
func (c *Conditions) searchedBy(column, value string) *Conditions {
	if t := c.table; column == t.ID && t.stateColumn() != "" && t.needsLead(t.stateColumn(), value) {
		return c.sortedByStatus()
	}
	return c.SortedBy(column)
}

func (c *Conditions) rangeOf(where string) Range {
	r := Range{Table: c.table.ByStatus, Where: where}
	if c.sortsByStatus {
		r.Lead = []string{c.table.Qualified(c.table.stateColumn())}
	}
	return r
}

// OnlyUndelayed restricts a range to the rows that have no available_at.
func (c *Conditions) OnlyUndelayed(r Range, sorted string) Range {
	if t := c.table; t.SortsUndelayed(sorted) {
		r.Lead = append(slices.Clip(r.Lead), t.Qualified(t.AvailableAt))
	}
	return r.And(c.Undelayed())
}

// needsLead is false if a partial or descending index has the order, because a Lead would hide that,
// and if the table keeps no finished rows.
func (t *Table) needsLead(column, value string) bool {
	return t.Kind() == outrider.Postgres && t.Delivered != ByDelete && !slices.ContainsFunc(t.Indexes, func(x sqldb.Index) bool {
		ordered := x.BeginsWith(t.ID) || x.BeginsWith(t.AvailableAt, t.ID)
		return ordered && x.Where != "" && x.Finds(column, value) || x.HasSortOptions && x.BeginsWith(column, t.ID)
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
