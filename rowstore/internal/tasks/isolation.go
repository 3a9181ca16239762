package tasks

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// maxIsolated stops a worker when the table rejects writes in general.
	maxIsolated = 1000
	// Workers run no maintenance, so Take rechecks recheckBatch isolated tasks every recheckInterval.
	recheckBatch    = 100
	recheckInterval = 5 * time.Second
)

// isolation tracks the tasks that were isolated after a read or write error.
type isolation struct {
	o *state.Outbox
	// none saves Take a query while no task is isolated. A worker learns of a task that another has
	// isolated when its own claim is rejected, or when the other's claim expires.
	none    atomic.Bool
	checked atomic.Pointer[time.Time]
}

// write runs a transaction with a pipeline. If that is not possible, it sends the statements singly,
// and isolates the tasks that the database rejects.
func (s *isolation) write(ctx context.Context, f func(*state.Tx) error) error {
	if err := s.o.DB.WritePipelined(ctx, f); !errors.Is(err, sqldb.ErrNotPipelined) {
		return err
	}
	return s.o.Isolation.Write(ctx, s.o.DB, f)
}

// recheck restores isolated tasks whose cause was corrected, if that check is due.
func (s *isolation) recheck(ctx context.Context, write state.OutcomeWriter) {
	o, last, now := s.o, s.checked.Load(), time.Now()
	if s.none.Load() || last != nil && now.Sub(*last) < recheckInterval || !s.checked.CompareAndSwap(last, &now) {
		return
	}
	// The application may have locked an isolated row; other tasks must not wait for it.
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(recheckInterval/2))
	defer cancel()
	err := o.Reconciler.All(ctx, o.Background)
	if err == nil {
		err = o.Isolation.Recheck(ctx, o.Background, recheckBatch, write)
	}
	if err != nil {
		o.Log.Warn("could not recheck isolated tasks", "table", o.Name, "error", err)
	}
}

// list returns the isolated tasks, or an error if there are too many.
func (s *isolation) list(t *state.Tx) ([]mapping.SortKey, error) {
	keys, err := state.ReadKeys(t, state.IsolatedRows+` limit ?`, s.o.Source, maxIsolated)
	if err != nil {
		return nil, err
	}
	if s.none.Store(len(keys) == 0); len(keys) >= maxIsolated {
		return nil, outrider.WithHint(fmt.Errorf("table %s: %d tasks are isolated after read or write errors", s.o.Name, len(keys)),
			"correct the cause that outrider status reports, then retry or skip them")
	}
	return keys, nil
}

// classifyRejected classifies the task that a transaction could not claim, and reports whether
// there is one.
func (s *isolation) classifyRejected(t *state.Tx) bool {
	for _, rejection := range t.Rejected.Rows {
		rejection.Class = state.ClassClaimRejected
		s.none.Store(false)
	}
	return len(t.Rejected.Rows) > 0
}

// isolateSkipped isolates tasks whose claims had no effect.
func (s *isolation) isolateSkipped(ctx context.Context, keys []mapping.SortKey) error {
	return s.o.Isolation.Write(ctx, s.o.DB, func(t *state.Tx) error {
		for _, key := range keys {
			t.Rejected.Add(key, state.ErrClaimSkipped)
		}
		s.classifyRejected(t)
		return nil
	})
}
