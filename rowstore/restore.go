package rowstore

import (
	"context"
	"slices"
)

// recheckIsolated ends the isolation of up to limit rows whose claim or completion the database
// now accepts. Rows of classUpdateRejected wait for an operator: their attempts are not counted
// in the table, so restoring them could resend them without end.
func (s *Store) recheckIsolated(ctx context.Context, limit int) error {
	e := s.events
	var n int
	err := s.aside.row(ctx, []any{&n}, `select count(*) from (`+isolatedRows+` and class <> ? limit 1) isolated`, e.source, classUpdateRejected)
	if err != nil || n == 0 {
		return err
	}
	_, err = s.aside.writeRows(ctx, func(t *tx) error {
		// due_at is the time of the last check, so that every row gets its turn.
		query := isolatedRows + ` and class = ? order by due_at, row_id limit ?` + t.skip
		delivered, err := readPlaces(t, query, e.source, classCompletionRejected, limit)
		if err != nil {
			return err
		}
		unclaimed, err := readPlaces(t, query, e.source, classClaimRejected, limit)
		if err != nil {
			return err
		}
		if err := e.finish(t, delivered, false, e.unfinished()); err != nil {
			return err
		}
		if err := e.probeClaim(t, unclaimed); err != nil {
			return err
		}
		if err := e.eachOf(t, t.rejected.ids(), `update {exceptions} set due_at = `+t.now); err != nil {
			return err
		}
		return e.eachOf(t, t.rejected.others(slices.Concat(delivered, unclaimed)), `delete from {exceptions}`)
	})
	return err
}

// probeClaim adds the rows that cannot be read or claimed to t.rejected. It changes no row.
func (e *events) probeClaim(t *tx, ids []place) error {
	for _, id := range t.rejected.others(ids) {
		r, err := e.reread(t, id)
		if err == nil {
			err = e.applyOverrides(t, &r)
		}
		if err != nil {
			return err
		}
		if r.unreadable != nil {
			t.rejected.add(id, r.unreadable)
		}
	}
	if !e.marks() {
		return nil
	}
	if err := t.control(`savepoint outrider_probe`); err != nil {
		return err
	}
	if err := e.update(t, t.rejected.others(ids), e.claiming(0), e.unfinished(), nil); err != nil {
		return err
	}
	return t.control(`rollback to savepoint outrider_probe`)
}

// restore makes isolated or orphaned rows pending, with no attempts. A row that was already
// delivered is completed instead.
func (e *events) restore(t *tx, ids []place) error {
	if len(ids) == 0 {
		return nil
	}
	in, args := e.rowIDs(ids)
	delivered, err := readPlaces(t, isolatedRows+` and class = ? and `+in, append([]any{e.source, classCompletionRejected}, args...)...)
	if err != nil {
		return err
	}
	if err := e.finish(t, delivered, false, e.unfinished()); err != nil {
		return err
	}
	c := e.resetting()
	if e.ClaimedAt != "" && !e.columns[e.ClaimedAt].Null { // a future time would postpone a task
		c.add(e.col(e.ClaimedAt) + ` = ` + e.at(e.ClaimedAt, `0`))
	}
	if len(c.set) > 0 {
		if err := e.update(t, without(ids, delivered), c, e.unfinished(), nil); err != nil {
			return err
		}
	}
	return e.eachOf(t, t.rejected.others(ids), `delete from {exceptions}`)
}

// unfinished is the condition that a row is pending, claimed or failed.
func (e *events) unfinished() string {
	where := e.open
	if e.marks() {
		where += ` or ` + e.hand
	}
	if e.says(e.failedWord()) {
		where += ` or ` + e.is(e.Status.Failed)
	}
	return `(` + where + `)`
}

// without returns the ids that are not among others.
func without(ids, others []place) []place {
	return slices.DeleteFunc(slices.Clone(ids), func(id place) bool { return slices.Contains(others, id) })
}
