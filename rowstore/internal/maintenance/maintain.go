// Package maintenance runs the periodic checks and repairs of a relay's table.
package maintenance

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/history"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
)

// Service maintains one table. It is safe for concurrent use.
type Service struct {
	o           *state.Outbox
	survey      *tablecheck.Survey
	rowSecurity *tablecheck.RowSecurity
	reuse       *history.Reuse
	requeues    *history.Requeues

	// maintaining serializes Maintain, which every relay calls. It guards stuck.
	maintaining sync.Mutex
	stuck       stuckRows
}

// New returns the Service of a table.
func New(o *state.Outbox, survey *tablecheck.Survey, rowSecurity *tablecheck.RowSecurity, reuse *history.Reuse, requeues *history.Requeues) *Service {
	return &Service{o: o, survey: survey, rowSecurity: rowSecurity, reuse: reuse, requeues: requeues, stuck: stuckRows{o: o, scans: survey.Scans}}
}

// Maintain does the work of store.Maintainer, except for trimming the delivery records. It removes
// the state of rows that others have deleted or finished, so that no key waits for them, and it
// releases the rows that another publisher has left claimed.
func (s *Service) Maintain(ctx context.Context) error {
	s.maintaining.Lock()
	defer s.maintaining.Unlock()
	// A changed column explains why a repair fails, but does not always prevent it.
	mismatch, err := s.survey.CheckColumns(ctx), s.repair(ctx)
	if mismatch != nil {
		return fmt.Errorf("rowstore: %w", mismatch)
	}
	return err
}

func (s *Service) repair(ctx context.Context) error {
	o := s.o
	// Rows hidden by row security must not be mistaken for deleted rows.
	if err := s.rowSecurity.Check(ctx); err != nil {
		return fmt.Errorf("rowstore: maintain: %w", err)
	}
	if err := o.FindSilentFailures(ctx, 0, ""); err != nil {
		return fmt.Errorf("rowstore: evaluate where: %w", err)
	}
	if err := o.Reconciler.All(ctx, o.Background); err != nil {
		return fmt.Errorf("rowstore: remove the delivery state of deleted rows: %w", err)
	}
	if err := s.stuck.release(ctx); err != nil {
		return fmt.Errorf("rowstore: release stuck rows: %w", err)
	}
	if err := s.survey.Run(ctx); err != nil {
		return err
	}
	if err := s.reuse.ReportUnsent(ctx); err != nil {
		return fmt.Errorf("rowstore: check for reused row IDs: %w", err)
	}
	if err := s.requeues.CheckSample(ctx); err != nil {
		return fmt.Errorf("rowstore: check for rows that were sent again: %w", err)
	}
	if err := o.Done.Sweep(ctx, o.Background); err != nil {
		return fmt.Errorf("rowstore: remove the delivery records of deleted rows: %w", err)
	}
	if err := o.Isolation.Recheck(ctx, o.Background, state.MaintenanceBatch, o.Isolation.WriteEventOutcomes); err != nil {
		return fmt.Errorf("rowstore: recheck isolated rows: %w", err)
	}
	if err := o.Flags.Sweep(ctx, o.Background); err != nil {
		return fmt.Errorf("rowstore: remove the overrides of deleted rows: %w", err)
	}
	return nil
}

// stuckRows releases rows whose claimed_at is older than StuckAfter. It excludes the rows of relays,
// which the next owner of their lease recovers.
type stuckRows struct {
	o        *state.Outbox
	scans    *tablecheck.Scans
	searched time.Time     // the end of the last search
	took     time.Duration // its duration, including waits for locks
}

// release searches less often the longer a search takes: without an index on the status, it reads
// every row that was ever published.
func (s *stuckRows) release(ctx context.Context) error {
	o := s.o
	if o.ClaimedAt == "" || time.Since(s.searched) < tablecheck.ScanPause(s.took) {
		return nil
	}
	began := time.Now()
	defer func() { s.searched, s.took = time.Now(), time.Since(began) }()
	located, err := s.scans.Locate(ctx, tablecheck.Recent)
	if err != nil {
		return err
	}
	stuck := located.Claimed().And(o.Where.Owned + ` and ` + o.Times.Compare(o.ClaimedAt, `<`, -o.StuckAfter))
	for n := state.MaintenanceBatch; n >= state.MaintenanceBatch; {
		err := o.Isolation.Write(ctx, o.Background, func(t *state.Tx) error {
			owned, err := o.Claims.Owned(t)
			if err != nil {
				return err
			}
			keys, err := o.Keys.Select(t, o.Quoted+` where `+stuck.Where+` limit `+strconv.Itoa(state.MaintenanceBatch+len(owned))+t.SkipLocked(), stuck.Args...)
			if err == nil { // read the owners again, now that the rows are locked
				keys, err = o.Claims.Unowned(t, keys)
			}
			if n = len(keys); err != nil || n == 0 {
				return err
			}
			return o.Rows.Update(t, keys, o.Rows.Change().Release(), o.Where.Claimed)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
