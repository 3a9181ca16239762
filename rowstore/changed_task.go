package rowstore

import (
	"context"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// taskContent is what a task's row holds, apart from changes by the application.
type taskContent struct {
	fingerprint int64
	text        string // the input of the fingerprint, on SQLite
}

// expected returns the content after the worker's last write.
func (h *hold) expected() taskContent {
	if c := h.renewed.Load(); c != nil {
		return *c
	}
	return taskContent{h.row.fingerprint, h.content}
}

// completeTask records the success of a task, if its row satisfies a condition and still holds
// what the handler received. A changed task becomes pending instead, and h.changed is set. In a
// handler's transaction, it is left claimed, so that the transaction is rolled back.
func (q *Tasks) completeTask(t *tx, h *hold, result, where string, args []any) (err error) {
	sent := h.row
	sent.fingerprint = h.expected().fingerprint
	rows := []*row{&sent}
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
	if h.row.lastRevision() {
		c = change{}
		q.status(&c, q.Status.Failed)
		q.failure(&c, &store.Outcome{State: store.Failed, Attempts: h.row.rec.Attempts, Class: classRowChanged,
			Message: fmt.Sprintf("the row changed during %d runs; a handler must not update the mapped columns of its task", maxRevisions)})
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
		return ` and ` + q.fingerprint.stored + ` = ?`, []any{h.expected().text}
	}
	same, args := q.sameContent([]*row{{fingerprint: h.expected().fingerprint}})
	return ` and ` + same, args
}

// readClaimed updates a task's fingerprint after the claim, which can have fired triggers. The row
// has been locked since it was read.
func (q *Tasks) readClaimed(t *tx, h *hold) error {
	if !q.fingerprint.tracked {
		return nil
	}
	c, err := q.readContent(t, h)
	h.row.fingerprint, h.content = c.fingerprint, c.text
	return err
}

// renewKeepingContent runs renew, which updates a locked task, so that what a trigger writes
// during that update does not count as a change.
func (q *Tasks) renewKeepingContent(t *tx, h *hold, renew func() error) error {
	if !q.fingerprint.tracked {
		return renew()
	}
	before, err := q.readContent(t, h)
	if err != nil {
		return err
	}
	if err := renew(); err != nil || before != h.expected() {
		return err
	}
	after, err := q.readContent(t, h)
	if err == nil {
		h.renewed.Store(&after)
	}
	return err
}

func (q *Tasks) readContent(t *tx, h *hold) (c taskContent, err error) {
	in, args := q.in(h.ids())
	query := `select ` + q.fingerprint.stored + ` from ` + q.byID + ` where ` + in
	if q.kind != outrider.SQLite {
		err = t.row([]any{&c.fingerprint}, query, args...)
		return c, err
	}
	err = t.row([]any{&c.text}, query, args...)
	c.fingerprint = hashText(c.text)
	return c, err
}

// afterEnd reports a task that will run again, or remembers one that is finished. err is the
// result of writing the outcome.
func (q *Tasks) afterEnd(ctx context.Context, h *hold, o store.Outcome, err error) {
	switch {
	case err == nil && len(h.changed) > 0 && h.row.lastRevision():
		q.st.cfg.Logger.Error("task marked FAILED because its row changes during every run; retry or skip it", "table", q.Name, "row", h.row.rec.Row)
	case err == nil && len(h.changed) > 0:
		q.st.reportChanged(h.changed)
	case err == nil && o.State == store.Published, errors.Is(err, store.ErrCompleted):
		q.st.rememberFirstRows(ctx, []*row{&h.row})
	}
}
