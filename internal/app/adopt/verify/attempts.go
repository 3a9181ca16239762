package verify

import (
	"slices"

	"github.com/outrider-dev/outrider/internal/storekit/observed"
	"github.com/outrider-dev/outrider/rowstore"
)

// recordsAttempts reports whether Outrider writes a column when it claims or attempts a row.
func (e *evidence) recordsAttempts(column string) bool {
	t := e.table
	return slices.Contains([]string{t.Attempts, t.Error, t.NextAttempt, t.ClaimedBy, t.ClaimedAt, t.PublishedAt, t.Version}, column)
}

// attempted returns a test for whether a row shows an earlier claim or attempt. It ignores the
// columns that the application sets on insert.
func (e *evidence) attempted() func(*history) bool {
	t := e.table
	inserted := filter(e.all, func(h *history) bool { return h.origin != existing && h.pending != nil })
	marks := slices.DeleteFunc([]string{t.Attempts, t.Error, t.NextAttempt, t.ClaimedBy, t.ClaimedAt}, func(column string) bool {
		unset := func(h *history) bool { return !isSet(h.firstPending, column) }
		return len(inserted) >= enough && !slices.ContainsFunc(inserted, unset)
	})
	return func(h *history) bool {
		return slices.ContainsFunc(marks, func(column string) bool { return isSet(h.last, column) })
	}
}

// onlyAttempted reports whether a claim or a failed attempt explains all changes of a row that was seen pending.
func (e *evidence) onlyAttempted(h *history) bool {
	return (isPending(h.last) || h.is(observed.Claimed)) && !slices.ContainsFunc(e.columns, func(c rowstore.Column) bool {
		explained := c.Touched || c.Name == e.statusColumn() || e.recordsAttempts(c.Name) && c.Name != e.table.PublishedAt
		return !explained && differs(h.firstPending, h.last, c.Name)
	})
}

func isSet(o *observed.Row, column string) bool {
	return o.Values[column] != "" && o.Values[column] != "0"
}
