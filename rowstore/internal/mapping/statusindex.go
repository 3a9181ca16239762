package mapping

import (
	"strings"

	"github.com/outrider-dev/outrider"
)

// SortedBy returns the conditions for a query that selects one status and sorts first by a column.
// Its ORDER BY clause must begin with their StatusOrder.
//
// PostgreSQL assumes that a status is spread evenly. If it seems frequent, the planner follows an
// index on the column alone, such as the primary key, through all finished rows. Only an index on the
// status can provide an order that begins with the status. The planner drops that term if the
// status equals a constant, so these conditions compare it with a list.
func (c *Conditions) SortedBy(column string) *Conditions {
	t := c.table
	if t.Kind() != outrider.Postgres || !t.LeadsIndex(column) || !t.needsStatusIndex(column) {
		return c
	}
	return c.sortedByStatus()
}

func (c *Conditions) sortedByStatus() *Conditions {
	t, sorted := c.table, *c
	sorted.sortsByStatus = true
	if t.Status != nil {
		sorted.Pending = sorted.StatusIn(t.PendingValues()) + c.allowed()
	}
	if t.MarksClaims() {
		sorted.Claimed = sorted.StatusIs(t.Status.Publishing)
	}
	return &sorted
}

// StatusOrder returns an ORDER BY term and a comma, or nothing; see SortedBy. descending is the
// direction of the next term.
func (c *Conditions) StatusOrder(descending bool) string {
	switch {
	case !c.sortsByStatus:
		return ``
	case descending:
		return c.table.Qualified(c.table.stateColumn()) + ` desc, `
	}
	return c.table.Qualified(c.table.stateColumn()) + `, `
}

// IndexOrder is Table.IndexOrder for the result of SortedBy.
func (c *Conditions) IndexOrder(columns ...string) string {
	if c.sortsByStatus {
		columns = append([]string{c.table.stateColumn()}, columns...)
	}
	return c.table.IndexOrder(columns...)
}

// stateColumn returns the column that has one value in all rows of a pending range, or "".
func (t *Table) stateColumn() string {
	switch {
	case t.Status != nil:
		return t.Status.Column
	case t.Delivered == ByMark:
		return t.PublishedAt
	}
	return ""
}

// needsStatusIndex reports whether an index sorts all rows by stateColumn and another column, and no
// partial index on that column could serve better.
func (t *Table) needsStatusIndex(column string) (found bool) {
	for _, x := range t.Indexes {
		if x.BeginsWith(column) && strings.Contains(x.Where, t.stateColumn()) {
			return false
		}
		found = found || x.Ordered && x.DefaultOrder && !x.HasSortOptions && x.Where == "" && x.BeginsWith(t.stateColumn(), column)
	}
	return found
}
