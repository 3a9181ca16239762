package state

import (
	"fmt"
	"maps"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/store"
)

// Rejection is the reason why a transaction left one row unchanged.
type Rejection struct {
	Class string // one of the classes of isolated rows

	err       error
	unblocked bool   // the row does not block its key
	attempts  int    // including an attempt that could not be written
	outcome   string // the error of that attempt
}

func (r *Rejection) message() string {
	switch {
	case r.Class == ClassCompletionRejected:
		return "completed, and will not be repeated, but the row could not be updated: " + r.err.Error()
	case r.outcome != "":
		return r.err.Error() + "; the last attempt failed with: " + r.outcome
	}
	return r.err.Error()
}

// Rejections collects the rejected rows of one transaction, across its restarts.
type Rejections struct {
	Rows map[mapping.SortKey]*Rejection
	// Searching is set after a statement was rejected. Statements then run under savepoints.
	Searching bool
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
		x.Class, x.unblocked = ClassCompletionRejected, true
	default:
		x.attempts, x.outcome = o.Attempts, o.Message
		x.unblocked = o.State == store.Scheduled || o.State == store.Failed && o.Free
	}
}

// Err returns an error that names the rejected rows, or nil if there are none.
func (r *Rejections) Err(m *mapping.Mapping) error {
	if len(r.Rows) == 0 {
		return nil
	}
	keys := r.Keys()
	return outrider.WithHint(fmt.Errorf("table %s, %s: %w: %w", m.Name, m.Keys.Describe(keys), store.ErrRowRejected, r.Rows[keys[0]].err),
		"correct the row, wait until a conflicting row is processed, or change the constraint or trigger that rejects it; "+
			"deleting an undelivered row loses its event or task")
}
