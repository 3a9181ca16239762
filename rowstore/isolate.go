package rowstore

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/store"
)

// An isolated row keeps the status that it has in its table. It is FAILED in {exceptions} only.

// Classes of isolated rows: rows that the database rejected a write to, or that are unreadable.
const (
	classClaimRejected      = "claim_rejected"      // not sent
	classUpdateRejected     = "update_rejected"     // a failure or a release was not written
	classCompletionRejected = "completion_rejected" // delivered, but not marked or deleted
)

// isolatedRows selects the isolated rows of the source that is its argument.
const isolatedRows = `select row_id from {exceptions} where source = ? and live = 1 and ` + isIsolated

// isIsolated is the condition that a live exception is that of an isolated row.
const isIsolated = `state = '` + failed + `'
	and class in ('` + classClaimRejected + `', '` + classUpdateRejected + `', '` + classCompletionRejected + `')`

// isolated reports whether x describes an isolated row. x may be nil.
func (x *exception) isolated() bool {
	return x != nil && x.state == failed &&
		(x.class == classClaimRejected || x.class == classUpdateRejected || x.class == classCompletionRejected)
}

// blocks reports whether a row must wait for another row of its key. An isolated row does not
// block earlier rows: they may be what it conflicts with.
func (xs *exceptions) blocks(key string, id place) bool {
	head := xs.heads[key]
	return head != nil && (!head.isolated() || xs.events.precedes(head.at, id))
}

// isolated returns the isolated rows in order.
func (xs *exceptions) isolated() (ids []place) {
	for id, x := range xs.rows {
		if x.isolated() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// writeIsolating is writeRows that also isolates the rejected rows, in the same transaction.
func (s *Store) writeIsolating(ctx context.Context, d *db, f func(*tx) error) error {
	var isolated []*exception
	_, err := d.writeRows(ctx, func(t *tx) (err error) {
		if err = f(t); err == nil && len(t.rejected.rows) > 0 {
			isolated, err = s.events.isolate(t)
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, x := range isolated {
		s.cfg.Logger.Error("row isolated as FAILED; correct the cause, then retry or skip it",
			"table", s.events.Name, "row", idText(s.events.idOf(x.at)), "class", x.class, "error", x.message)
	}
	return nil
}

// isolate records the transaction's rejected rows.
func (e *events) isolate(t *tx) (xs []*exception, err error) {
	var now int64
	if err := t.row([]any{&now}, `select `+t.now); err != nil {
		return nil, err
	}
	for _, id := range t.rejected.ids() {
		r, err := e.reread(t, id)
		if err != nil {
			return nil, err
		}
		why := t.rejected.rows[id]
		xs = append(xs, &exception{
			at: id, key: r.rec.Key, lane: r.rec.Lane, state: failed, live: true, holds: r.rec.Key != "" && !why.free,
			attempts: max(r.rec.Attempts, why.attempts), class: why.class, message: store.CutText(why.message()), last: now,
		})
	}
	return xs, e.putExceptions(t, xs)
}

func (r *rejection) message() string {
	switch {
	case r.class == classCompletionRejected:
		return "completed, and will not be repeated, but the row could not be updated: " + r.err.Error()
	case r.outcome != "":
		return r.err.Error() + "; the last attempt failed with: " + r.outcome
	}
	return r.err.Error()
}

// reread reads a row in any state, without a large payload. A deleted row is the zero value.
func (e *events) reread(t *tx, id place) (r row, err error) {
	const maxPayload = 4 << 10
	in, args := e.in([]place{id})
	err = t.rows(func(rows *sql.Rows) error { return scanner{events: e}.scan(rows, &r) },
		`select `+e.record+` from `+e.byID+e.once+` where `+in, append([]any{maxPayload}, args...)...)
	return r, err
}

// excludeRejected adds the claim's rejected and unreadable rows to gone, with the later rows of
// their keys.
func (c *claim) excludeRejected(t *tx, gone map[place]bool) {
	blocked := map[string]bool{}
	for i := range c.rows {
		r := &c.rows[i]
		if r.unreadable != nil && !gone[r.at] {
			t.rejected.add(r.at, r.unreadable)
		}
		if why := t.rejected.rows[r.at]; why != nil {
			if !r.x.inPlace() { // recheckIsolated would leave it in the claimed status
				why.class = classClaimRejected
			}
			gone[r.at], blocked[r.rec.Key] = true, r.rec.Key != ""
		} else if blocked[r.rec.Key] {
			gone[r.at] = true
		}
	}
}

// rowList names the first few of some rows, for a message.
func (e *events) rowList(ids []place) string {
	const listed = 3
	var names []string
	for _, id := range ids[:min(len(ids), listed)] {
		names = append(names, idText(e.idOf(id)))
	}
	switch list := strings.Join(names, ", "); {
	case len(ids) == 1:
		return "row " + list
	case len(ids) > listed:
		return fmt.Sprintf("rows %s and %d more", list, len(ids)-listed)
	default:
		return "rows " + list
	}
}

// isolationWarnings reports isolated rows in Status.
func (v *view) isolationWarnings() []string {
	ids := v.live.isolated()
	if len(ids) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("table %s, %s: isolated as FAILED after a read or write error; correct the cause, then retry or skip; first error: %s",
		v.s.events.Name, v.s.events.rowList(ids), v.live.rows[ids[0]].message)}
}
