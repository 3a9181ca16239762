package rowstore

import (
	"database/sql"
	"slices"
)

// Values of shownState that are not states of exceptions.
const (
	published = "PUBLISHED"
	excluded  = "EXCLUDED"
)

// lockFinished locks the named rows that are in one of some states and still have their payload.
func (op *operation) lockFinished(t *tx, states ...string) (rows []*row, err error) {
	e := op.st.events
	if e.Delivered == byNote { // lockStates does not lock the rows of such a table
		in, args := e.noteIDs(op.named)
		err := t.rows(func(*sql.Rows) error { return nil }, `select 1 from {done} where source = ? and `+in+` order by row_id`+t.lock, append([]any{e.source}, args...)...)
		if err != nil {
			return nil, err
		}
	}
	locked, err := e.lockStates(t, op.named)
	if err != nil {
		return nil, err
	}
	erased, err := e.among(t, op.named, op.erased)
	for _, r := range locked {
		if slices.Contains(states, r.state) && !slices.Contains(erased, r.at) {
			rows = append(rows, &r.row)
		}
	}
	return rows, err
}

func (op *operation) replay(t *tx) ([]place, error) {
	rows, err := op.lockFinished(t, published, excluded)
	if err != nil {
		return nil, err
	}
	e := op.st.events
	ids, err := e.reopen(t, placesOfRows(rows), e.resetting())
	if err != nil {
		return nil, err
	}
	return ids, e.flagReplays(t, slices.DeleteFunc(rows, func(r *row) bool { return t.rejected != nil && t.rejected.has(r.at) }))
}

func (op *operation) restore(t *tx) ([]place, error) {
	e := op.st.events
	rows, err := op.lockFinished(t, discarded)
	if err != nil {
		return nil, err
	}
	var c change
	hasStatus := e.says(e.failedWord())
	if hasStatus {
		e.status(&c, e.Status.Failed)
	} else if e.Status != nil {
		e.status(&c, e.Status.Pending)
	}
	ids, err := e.reopen(t, placesOfRows(rows), c)
	if err != nil {
		return nil, err
	}
	rows = slices.DeleteFunc(rows, func(r *row) bool { return t.rejected.has(r.at) })
	if err := e.putExceptions(t, e.restoredExceptions(rows)); err != nil || hasStatus {
		return ids, err
	}
	return ids, e.putFlags(t, flagRestored, rows)
}

// restoredExceptions returns the FAILED exceptions that restored rows need. A task gets none,
// because workers would not remove it.
func (e *events) restoredExceptions(rows []*row) (xs []*exception) {
	for _, r := range rows {
		x := r.x
		if x == nil {
			x = r.newException()
		}
		x.state, x.due = failed, 0
		x.stands(e, true)
		if x.isolated() { // maintenance would send it
			x.class, x.last = "", 0
		}
		if x.live || x.last != 0 {
			xs = append(xs, x)
		}
	}
	return xs
}

// reopen applies a change to locked rows and removes every record that they are finished. It
// returns the rows that the database accepted.
func (e *events) reopen(t *tx, ids []place, c change) ([]place, error) {
	for _, name := range []string{e.PublishedAt, e.Result} {
		if name != "" && e.columns[name].Null && e.Delivered != byNote {
			c.add(e.col(name) + ` = null`)
		}
	}
	if len(c.set) > 0 {
		if err := e.update(t, ids, c, `1 = 1`, nil); err != nil {
			return nil, err
		}
	}
	if t.rejected != nil {
		ids = t.rejected.others(ids)
	}
	if e.Delivered == byNote && len(ids) > 0 {
		in, args := e.noteIDs(ids)
		if _, err := t.exec(`delete from {done} where source = ? and `+in, append([]any{e.source}, args...)...); err != nil {
			return nil, err
		}
	}
	return ids, e.eachOf(t, ids, `delete from {exceptions}`)
}
