package rowstore

import (
	"context"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

const (
	// maxTaskRevisions is the number of changed runs after which a task is FAILED. Otherwise a
	// handler that updates its own row would run without end.
	maxTaskRevisions = 5
	classRowChanged  = "row_changed"
)

// completeTask records the success of a task, if its row satisfies a condition and still holds
// what the handler received. A changed task becomes pending instead, and h.changed is set. In a
// handler's transaction, it is left claimed, so that the transaction is rolled back.
func (q *Tasks) completeTask(t *tx, h *hold, result, where string, args []any) (err error) {
	rows := []*row{&h.row}
	complete := func(rows []*row, where string, args []any) error {
		if q.Delivered != byMark {
			return q.done(t, placesOfRows(rows), where, args)
		}
		c := q.over(false)
		if q.Result != "" && result != "" {
			c.add(q.col(q.Result)+` = ?`, q.fit(q.Result, result))
		}
		return q.update(t, placesOfRows(rows), c, where, args)
	}
	if _, writeOnly := t.tx.(writer); writeOnly {
		same, more := q.sameAsRead(h)
		return complete(rows, where+same, append(args, more...))
	}
	if h.changed, err = q.completeUnchanged(t, rows, where, args, complete); err != nil || len(h.changed) == 0 {
		return err
	}
	c := q.resetting()
	if h.lastRevision() {
		c = change{}
		q.status(&c, q.Status.Failed)
		q.failure(&c, &store.Outcome{State: store.Failed, Attempts: h.row.rec.Attempts, Class: classRowChanged,
			Message: fmt.Sprintf("the row changed during %d runs; a handler must not update the mapped columns of its task", maxTaskRevisions)})
	}
	if err := q.update(t, h.ids(), c, where, args); err != nil {
		return err
	}
	return q.putRevisions(t, h.changed)
}

// sameAsRead returns the end of a condition that a task's row holds what its handler received.
func (q *Tasks) sameAsRead(h *hold) (string, []any) {
	switch {
	case !q.fingerprint.tracked:
		return ``, nil
	case q.kind == outrider.SQLite:
		return ` and ` + q.fingerprint.stored + ` = ?`, []any{h.content}
	}
	same, args := q.sameContent([]*row{&h.row})
	return ` and ` + same, args
}

// readClaimed updates a task's fingerprint after the claim, which can have fired triggers. The row
// has been locked since it was read.
func (q *Tasks) readClaimed(t *tx, h *hold) error {
	sqlite := q.kind == outrider.SQLite
	if !q.fingerprint.tracked || !sqlite && !q.fingerprint.derived && h.row.revision == 0 {
		return nil
	}
	in, args := q.in(h.ids())
	query := `select ` + q.fingerprint.stored + ` from ` + q.byID + ` where ` + in
	if !sqlite {
		return t.row([]any{&h.row.fingerprint}, query, args...)
	}
	err := t.row([]any{&h.content}, query, args...)
	h.row.fingerprint = hashText(h.content)
	return err
}

// afterEnd reports a task that will run again, or remembers one that is finished. err is the
// result of writing the outcome.
func (q *Tasks) afterEnd(ctx context.Context, h *hold, o store.Outcome, err error) {
	switch {
	case err == nil && len(h.changed) > 0 && h.lastRevision():
		q.st.cfg.Logger.Error("task marked FAILED because its row changes during every run; retry or skip it", "table", q.Name, "row", h.row.rec.Row)
	case err == nil && len(h.changed) > 0:
		q.st.reportChanged(h.changed)
	case err == nil && o.State == store.Published, errors.Is(err, store.ErrCompleted):
		q.st.rememberFirstRows(ctx, []*row{&h.row})
	}
}

func (h *hold) lastRevision() bool { return (h.row.revision+1)%maxTaskRevisions == 0 }
