package query

import (
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// claimsNewFirst reports whether workers claim all tasks without a time in DueColumn before any that has one.
func claimsNewFirst(m *mapping.Mapping) bool {
	due := m.Columns[m.DueColumn()]
	return m.HasWorkers() && !m.NativeTasks && len(m.ClaimOrder) == 0 && due != nil && due.Nullable
}

// behindNewFor returns the value of TaskDetails.BehindNewFor.
func (s *snapshot) behindNewFor(r *entryRow, status *rowStatus) time.Duration {
	due := r.NextAttempt
	if s.o.NextAttempt == "" && status.claimedAt.Valid {
		due = status.claimedAt.Int64 + s.o.RetryDelay(r.Record.Type).Microseconds()
	}
	if due == 0 || r.entry.State != store.Pending || !claimsNewFirst(s.o.Mapping) {
		return 0
	}
	return mapping.Duration(max(1, s.now-due))
}

// addToOrder records a pending task in DestinationStatus.NewFirst.
func (c *counter) addToOrder(r *entryRow) {
	m, d, e := c.snap.o.Mapping, &c.total, r.entry
	if !claimsNewFirst(m) {
		return
	}
	if d.NewFirst == nil {
		d.NewFirst = &store.NewTasksFirst{ClaimOrder: "claim_order: [" + strings.Join(byAge(m), ", ") + "]", NewTypes: map[string]bool{}}
	}
	switch order := d.NewFirst; {
	case r.behindNewFor == 0:
		order.NewTypes[e.Type] = true
	case len(order.Behind) < store.MaxRows:
		e.Task = &store.TaskDetails{BehindNewFor: r.behindNewFor}
		order.Behind = append(order.Behind, e)
	}
}

// byAge returns the terms of a claim order in which a retry waits only for a limited number of new tasks.
func byAge(m *mapping.Mapping) []string {
	switch {
	case m.Columns[m.CreatedAt] != nil:
		return []string{m.CreatedAt}
	case len(m.Order) > 0:
		return m.Order
	case m.IDColumn.Class == sqldb.Integer:
		return []string{m.ID}
	}
	return []string{m.DueColumn() + " nulls last"} // nothing shows a task's age, so retries go first
}
