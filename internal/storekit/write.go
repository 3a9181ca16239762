package storekit

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

// ErrAmbiguous marks the error of a transaction that may have committed.
var ErrAmbiguous = errors.New("the transaction may or may not have taken effect")

// Write is one transaction under a lease.
type Write struct {
	// Params are those of the Commit call. They are empty for other writes, which callers do not repeat.
	Params store.CommitParams
	// Apply updates the lease in memory. It runs once, when the transaction is known to have committed.
	Apply func()

	recovered bool
}

// Recovered reports whether the write committed although its caller received an error.
// It is already valid while Apply runs.
func (w *Write) Recovered() bool { return w.recovered }

// WriteTracker keeps the state of a lease in memory consistent with the database when the
// response to a commit is lost.
//
// Each write increments a counter in the lease's row, on the condition that the counter and
// the epoch have the expected values. After an ambiguous commit, the counter shows whether
// the write took effect. A store calls Resolve before each write, and serializes all calls
// except those of Count.
type WriteTracker struct {
	count   atomic.Int64
	pending *Write // has begun, and its result is unknown

	// ambiguous is the last Commit that had to be resolved, which its caller may repeat.
	ambiguous store.CommitParams
	committed bool // it has taken effect, originally or in a repetition
}

// Count returns the last known value of the counter.
func (t *WriteTracker) Count() int64 { return t.count.Load() }

// SetCount records the counter of a newly acquired lease.
func (t *WriteTracker) SetCount(n int64) { t.count.Store(n) }

// Begin records that w is about to be sent. It is pending until Confirm, Abort or Resolve ends it.
func (t *WriteTracker) Begin(w *Write) { t.pending = w }

// Pending returns the write whose result is unknown, or nil.
func (t *WriteTracker) Pending() *Write { return t.pending }

// Confirm records that the pending write has committed, and applies it.
func (t *WriteTracker) Confirm() {
	w := t.pending
	t.pending = nil
	t.count.Add(1)
	if store.SameCommit(t.ambiguous, w.Params) {
		t.committed = true
	}
	w.Apply()
}

// Abort records that the pending write has certainly not committed.
func (t *WriteTracker) Abort() { t.pending = nil }

// Finish records the result of the pending write. After ErrAmbiguous, the write remains pending.
func (t *WriteTracker) Finish(err error) {
	switch {
	case err == nil:
		t.Confirm()
	case !errors.Is(err, ErrAmbiguous):
		t.Abort()
	}
}

// ReadBack returns the counter and the epoch in a lease's row, or store.ErrFenced if the row
// no longer exists.
//
// The pending write may still be in transit, so a plain read is not enough on a database
// server. ReadBack must wait until the write has ended, or prevent it from committing later.
// It may do so by raising the counter by more than one.
type ReadBack func(context.Context) (count, epoch int64, err error)

// Resolve determines the result of the pending write, if any, and applies it if it has
// committed. It returns store.ErrFenced if the lease no longer has the given epoch, or if the
// database has lost earlier writes. After an error, the write remains pending.
func (t *WriteTracker) Resolve(ctx context.Context, epoch int64, read ReadBack) error {
	w := t.pending
	if w == nil {
		return nil
	}
	count, current, err := read(ctx)
	if err != nil {
		return err
	}
	if current != epoch || count < t.Count() {
		return store.ErrFenced
	}
	if count == t.Count()+1 {
		w.recovered = true
		w.Apply()
	}
	if len(w.Params.Settle)+len(w.Params.Start)+len(w.Params.Unsent) > 0 {
		t.ambiguous, t.committed = w.Params, w.recovered
	}
	t.count.Store(count)
	t.pending = nil
	return nil
}

// AlreadyCommitted reports whether p repeats an ambiguous Commit that took effect. Any other
// commit shows that the caller has moved on, so the tracker then forgets the earlier one.
func (t *WriteTracker) AlreadyCommitted(p store.CommitParams) bool {
	if store.SameCommit(t.ambiguous, p) {
		return t.committed
	}
	t.ambiguous = store.CommitParams{}
	return false
}

// ResolveMove returns the result of a write that moves lanes between leases and that ended
// with err. Claims depend on the lanes, so an ambiguous result is resolved at once, within
// timeout, even if ctx has ended. If that fails, it calls drop, which must take the affected
// leases out of use.
func (w *Write) ResolveMove(ctx context.Context, err error, timeout time.Duration, resolve func(context.Context) error, drop func()) error {
	if !errors.Is(err, ErrAmbiguous) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ctxtime.Limit(timeout))
	defer cancel()
	switch resolveErr := resolve(ctx); {
	case errors.Is(resolveErr, store.ErrFenced):
		drop()
		return store.ErrFenced
	case resolveErr != nil:
		drop()
	case w.recovered:
		return nil
	}
	return err
}
