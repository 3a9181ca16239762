package state

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// maxUncertain limits the rows that are isolated for errors that can also concern all rows. Beyond it,
// the fault is probably general, such as a broken trigger, and the transaction fails.
const maxUncertain = 100

// Rejection is the reason why a transaction left one row unchanged.
type Rejection struct {
	Class string // one of the classes of isolated rows

	err       error
	uncertain bool          // the code of err does not show that the row is at fault
	unblocked bool          // the row does not block its key
	outcome   store.Outcome // that could not be written; of a success, only its result
	ofTask    bool          // the outcome is a worker's
}

func (r *Rejection) message() string {
	switch {
	case r.Class == ClassCompletionRejected:
		return "completed, and will not be repeated, but the row could not be updated: " + r.err.Error()
	case r.outcome.Class != "" || r.outcome.Message != "":
		return withAttemptError(r.err.Error(), r.outcome.Class, r.outcome.Message)
	}
	return r.err.Error()
}

// Rejections collects the rejected rows of one transaction, across its restarts.
type Rejections struct {
	Rows map[mapping.SortKey]*Rejection
	// Searching is set after a statement was rejected. Statements then run under savepoints.
	Searching bool

	uncertain []error // of the rejections that are uncertain
}

// Has reports whether a row was rejected. r may be nil.
func (r *Rejections) Has(key mapping.SortKey) bool { return r != nil && r.Rows[key] != nil }

// Add records a rejected row.
func (r *Rejections) Add(key mapping.SortKey, err error) {
	if r.Rows == nil {
		r.Rows = map[mapping.SortKey]*Rejection{}
	}
	r.Rows[key] = &Rejection{err: err, Class: ClassUpdateRejected}
}

// Keys returns the rejected rows in order.
func (r *Rejections) Keys() []mapping.SortKey { return slices.Sorted(maps.Keys(r.Rows)) }

// Others returns those of some rows that were not rejected. r may be nil.
func (r *Rejections) Others(keys []mapping.SortKey) []mapping.SortKey {
	return slices.DeleteFunc(slices.Clone(keys), r.Has)
}

// SetOutcome records the outcome that was to be written to a row, if the row was rejected.
func (r *Rejections) SetOutcome(key mapping.SortKey, o *store.Outcome) {
	switch x := r.Rows[key]; {
	case x == nil:
	case o.State == store.Published:
		x.outcome.Message = o.Message
		x.Class, x.unblocked = ClassCompletionRejected, true
	default:
		x.outcome = *o
		x.unblocked = o.State == store.Scheduled || o.State == store.Failed && o.Free
	}
}

// SetTaskOutcome is SetOutcome for a rejected task.
func (r *Rejections) SetTaskOutcome(key mapping.SortKey, o *store.Outcome) {
	r.SetOutcome(key, o)
	r.Rows[key].ofTask = true
}

// Err returns an error that names the rejected rows, or nil if there are none.
func (r *Rejections) Err(m *mapping.Mapping) error {
	if len(r.Rows) == 0 {
		return nil
	}
	return r.ErrOf(m, r.Keys()...)
}

// ErrOf is Err for some of the rejected rows.
func (r *Rejections) ErrOf(m *mapping.Mapping, keys ...mapping.SortKey) error {
	return outrider.WithHint(fmt.Errorf("table %s, %s: %w: %w", m.Name, m.Keys.Describe(keys), store.ErrRowRejected, r.Rows[keys[0]].err),
		"correct the row, wait until a conflicting row is processed, or change the constraint or trigger that rejects it; "+
			"deleting an undelivered row loses its event or task")
}

// DB is a sqldb.DB whose transactions can continue without the rows that the database rejects.
type DB struct{ *sqldb.DB }

// Tx is a transaction of a DB.
type Tx struct {
	*sqldb.Tx
	// Rejected is nil unless WriteRows began the transaction. A rejected row then fails the transaction.
	Rejected *Rejections
}

// Read is sqldb.DB.Read.
func (d *DB) Read(ctx context.Context, f func(*Tx) error) error {
	return d.DB.Read(ctx, func(t *sqldb.Tx) error { return f(&Tx{Tx: t}) })
}

// Write is sqldb.DB.Write.
func (d *DB) Write(ctx context.Context, f func(*Tx) error) error {
	return d.DB.Write(ctx, func(t *sqldb.Tx) error { return f(&Tx{Tx: t}) })
}

// Record is sqldb.DB.Record for a function that WriteRows can also run.
func (d *DB) Record(ctx context.Context, f func(*Tx) error) *sqldb.Batch {
	return d.DB.Record(ctx, func(t *sqldb.Tx) error { return f(&Tx{Tx: t, Rejected: &Rejections{}}) })
}

// WritePipelined is sqldb.DB.WritePipelined for a function that WriteRows can also run. It leaves rejected rows to WriteRows.
func (d *DB) WritePipelined(ctx context.Context, f func(*Tx) error) error {
	return d.DB.WritePipelined(ctx, func(t *sqldb.Tx) error {
		rejected := &Rejections{}
		if err := f(&Tx{Tx: t, Rejected: rejected}); len(rejected.Rows) == 0 {
			return err
		}
		return sqldb.ErrNotPipelined
	})
}

// ErrRestart rolls back a transaction of WriteRows and repeats it without the rejected rows. It
// may be returned only after a rejection was added, which bounds the number of restarts.
var ErrRestart = errors.New("restart the transaction without the rejected rows")

// WriteRows is like Write, but a row that the database rejects is left unchanged and returned. A
// transaction without such a row runs no additional statement.
func (d *DB) WriteRows(ctx context.Context, f func(*Tx) error) (*Rejections, error) {
	rejected := &Rejections{}
	for {
		committing := false
		err := d.Write(ctx, func(t *Tx) (err error) {
			t.Rejected = rejected
			if rejected.Searching && d.Kind() == outrider.Postgres {
				err = t.Control(`set constraints all immediate`)
			}
			if err == nil {
				err = f(t)
			}
			committing = err == nil
			return err
		})
		switch {
		case errors.Is(err, ErrRestart):
		case d.IsRefusal(err) && !rejected.Searching:
			rejected.Searching = true
		case err != nil && committing && !d.IsRowRejection(err) && !errors.Is(err, storekit.ErrAmbiguous):
			// A COMMIT that was canceled, or whose session was terminated, can still take effect.
			return rejected, fmt.Errorf("%w: %w", storekit.ErrAmbiguous, err)
		default:
			return rejected, err
		}
	}
}

// rowStatement runs a statement on some rows. It appends filter to its WHERE clause.
type rowStatement func(keys []mapping.SortKey, filter string) error

// inChunks runs a statement on rows of the event table.
func (t *Tx) inChunks(keys []mapping.SortKey, statement rowStatement) error {
	size, run := mapping.MaxBatch, func(chunk []mapping.SortKey) error { return statement(chunk, ``) }
	if t.Rejected != nil && t.Rejected.Searching {
		keys = t.Rejected.Others(keys)
		run = func(chunk []mapping.SortKey) error { return t.bisect(chunk, statement) }
		if t.Kind() == outrider.SQLite { // a rejection can roll back the whole transaction
			size = 1
		}
	}
	for chunk := range slices.Chunk(keys, size) {
		if err := run(chunk); err != nil {
			return err
		}
	}
	return nil
}

// bisect runs a statement under a savepoint. If it is rejected, bisect repeats it for each half
// of the rows, down to the rows at fault.
func (t *Tx) bisect(keys []mapping.SortKey, statement rowStatement) error {
	if err := t.Control(`savepoint outrider_rows`); err != nil {
		return err
	}
	cause := statement(keys, ``)
	if cause == nil {
		return t.Control(`release savepoint outrider_rows`)
	}
	if !t.DB.IsRefusal(cause) {
		return cause
	}
	err := t.Control(`rollback to savepoint outrider_rows`)
	if err == nil {
		err = t.Control(`release savepoint outrider_rows`)
	}
	if !t.DB.IsRowRejection(cause) {
		if err != nil { // the error has ended the transaction
			return cause
		}
		if len(keys) == 1 {
			return t.rejectUncertain(keys[0], statement, cause)
		}
	}
	if len(keys) == 1 {
		t.Rejected.Add(keys[0], cause)
		if err != nil {
			return ErrRestart
		}
		return nil
	}
	if err != nil {
		return err
	}
	if err := t.bisect(keys[:len(keys)/2], statement); err != nil {
		return err
	}
	return t.bisect(keys[len(keys)/2:], statement)
}

// rejectUncertain rejects a row, unless the cause concerns all rows. After a revoked privilege or a
// dropped column, the statement fails even if it matches no row.
func (t *Tx) rejectUncertain(key mapping.SortKey, statement rowStatement, cause error) error {
	if len(t.Rejected.uncertain) >= maxUncertain {
		return cause
	}
	if err := statement([]mapping.SortKey{key}, ` and 1 = 0`); err != nil {
		return err
	}
	t.Rejected.Add(key, cause)
	t.Rejected.Rows[key].uncertain = true
	t.Rejected.uncertain = append(t.Rejected.uncertain, cause)
	return nil
}
