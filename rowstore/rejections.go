package rowstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/store"
)

// rejection is why one row was left unchanged.
type rejection struct {
	err      error
	class    string
	free     bool   // the row does not block its key
	attempts int    // including an attempt that could not be written
	outcome  string // the error of that attempt
}

// rejections collects the rejected rows of one transaction, across its restarts.
type rejections struct {
	rows map[place]*rejection
	// searching is set after a statement was rejected. Statements then run under savepoints.
	searching bool
}

func (r *rejections) has(id place) bool { return r.rows[id] != nil }

func (r *rejections) add(id place, err error) {
	if r.rows == nil {
		r.rows = map[place]*rejection{}
	}
	r.rows[id] = &rejection{err: err, class: classUpdateRejected}
}

func (r *rejections) ids() []place { return slices.Sorted(maps.Keys(r.rows)) }

// others returns the ids that were not rejected.
func (r *rejections) others(ids []place) []place {
	return slices.DeleteFunc(slices.Clone(ids), r.has)
}

// describe records the outcome that was to be written to a row, if the row was rejected.
func (r *rejections) describe(id place, o *store.Outcome) {
	x := r.rows[id]
	switch {
	case x == nil:
	case o.State == store.Published:
		x.class, x.free = classCompletionRejected, true
	default:
		x.attempts, x.outcome = o.Attempts, o.Message
		x.free = o.State == store.Scheduled || o.State == store.Failed && o.Free
	}
}

// rejectedError names the rejected rows. It is nil if there are none.
func (e *events) rejectedError(r *rejections) error {
	if len(r.rows) == 0 {
		return nil
	}
	ids := r.ids()
	return outrider.WithHint(fmt.Errorf("table %s, %s: %w: %w", e.Name, e.rowList(ids), store.ErrRowRejected, r.rows[ids[0]].err),
		"correct the row, wait until a conflicting row is processed, or change the constraint or trigger that rejects it; "+
			"deleting an undelivered row loses its event or task")
}

// rowRejected reports whether the contents of a row can have caused err. Rows are isolated
// only if the driver's Errors has this method.
func (d *db) rowRejected(err error) bool {
	errs, ok := d.errs.(interface{ RowRejected(error) bool })
	return ok && err != nil && errs.RowRejected(err)
}

// errRestart rolls back a transaction of writeRows and repeats it without the rejected rows. It
// may be returned only after a rejection was added, which bounds the number of restarts.
var errRestart = errors.New("restart the transaction without the rejected rows")

// writeRows is write, except that a row that the database rejects is left unchanged and
// returned. A transaction without such a row runs no additional statement.
func (d *db) writeRows(ctx context.Context, f func(*tx) error) (*rejections, error) {
	rejected := &rejections{}
	for {
		committing := false
		err := d.write(ctx, func(t *tx) (err error) {
			t.rejected = rejected
			if rejected.searching && d.kind == outrider.Postgres {
				err = t.control(`set constraints all immediate`)
			}
			if err == nil {
				err = f(t)
			}
			committing = err == nil
			return err
		})
		switch {
		case errors.Is(err, errRestart):
		case d.rowRejected(err) && !rejected.searching:
			rejected.searching = true
		case err != nil && committing && !d.rowRejected(err) && !errors.Is(err, storekit.ErrAmbiguous):
			// A COMMIT that was canceled, or whose session was terminated, can still take effect.
			return rejected, fmt.Errorf("%w: %w", storekit.ErrAmbiguous, err)
		default:
			return rejected, err
		}
	}
}

// control runs a statement that writes no rows.
func (t *tx) control(statement string) error {
	_, err := t.tx.ExecContext(t.ctx, statement)
	return err
}

// changeRows runs a statement on rows of the events table, in chunks.
func (t *tx) changeRows(ids []place, statement func([]place) error) error {
	size, run := most, statement
	if t.rejected != nil && t.rejected.searching {
		ids = t.rejected.others(ids)
		run = func(chunk []place) error { return t.bisect(chunk, statement) }
		if t.kind == outrider.SQLite { // a rejection can roll back the whole transaction
			size = 1
		}
	}
	for chunk := range slices.Chunk(ids, size) {
		if err := run(chunk); err != nil {
			return err
		}
	}
	return nil
}

// bisect runs a statement under a savepoint. If it is rejected, bisect repeats it for each half
// of the rows, down to the rows at fault.
func (t *tx) bisect(ids []place, statement func([]place) error) error {
	if err := t.control(`savepoint outrider_rows`); err != nil {
		return err
	}
	cause := statement(ids)
	if cause == nil {
		return t.control(`release savepoint outrider_rows`)
	}
	if !t.rowRejected(cause) {
		return cause
	}
	err := t.control(`rollback to savepoint outrider_rows`)
	if err == nil {
		err = t.control(`release savepoint outrider_rows`)
	}
	if len(ids) == 1 {
		t.rejected.add(ids[0], cause)
		if err != nil {
			return errRestart
		}
		return nil
	}
	if err != nil {
		return err
	}
	if err := t.bisect(ids[:len(ids)/2], statement); err != nil {
		return err
	}
	return t.bisect(ids[len(ids)/2:], statement)
}
