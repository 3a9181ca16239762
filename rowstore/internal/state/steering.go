package state

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
)

// steeringRecheck is how soon a running process notices that the migration was applied.
const steeringRecheck = time.Second

// outcomesRecheck replaces steeringRecheck while only a later migration is missing. A table can
// stay at that version for long, and each check reads the catalog.
const outcomesRecheck = 10 * time.Second

// Steering detects the optional migration "steering" of outbox_tasks. It adds groups, priorities,
// the details of attempts, cancellation of running tasks and the table of schedules. It also detects
// the next migrations: "outcomes" adds the columns of FailedKeys and of long results, and "batches"
// adds batches and failure tasks.
type Steering struct {
	m  *mapping.Mapping
	db *DB

	mu       sync.Mutex
	present  bool
	outcomes bool
	batches  bool
	checked  time.Time // zero if present must be checked again
}

// Present reports whether the table has the migration. It is false for an adopted table. Call it
// outside a transaction, because it can need a connection.
func (s *Steering) Present(ctx context.Context) (bool, error) {
	if !s.m.NativeTasks {
		return false, nil
	}
	s.mu.Lock()
	present, outcomes, batches, checked := s.present, s.outcomes, s.batches, s.checked
	s.mu.Unlock()
	recheck := steeringRecheck
	if present {
		recheck = outcomesRecheck
	}
	if batches && !checked.IsZero() || time.Since(checked) < recheck {
		return present, nil
	}
	indexes, err := sqldb.Indexes(s.db.With(ctx), s.m.Dialect, s.m.Name)
	if err != nil {
		return false, fmt.Errorf("read the indexes of %s: %w", s.m.Name, s.db.Explain(err))
	}
	// On MySQL, the migration is not atomic, and this index is its last change.
	indexed := slices.ContainsFunc(indexes, func(x sqldb.Index) bool { return x.Name == ReadyIndex || slices.Contains(x.Columns, waitUntil) })
	keysIndexed := slices.ContainsFunc(indexes, func(x sqldb.Index) bool { return x.Name == keyIndex || slices.Contains(x.Columns, FailedKeyColumn) })
	batchesIndexed := slices.ContainsFunc(indexes, func(x sqldb.Index) bool { return x.Name == BatchIndex })
	if present && !indexed || outcomes && !keysIndexed || batches && !batchesIndexed { // the features must continue if only an index was dropped
		columns, err := s.db.Columns(ctx, s.m.Name)
		if err != nil {
			return false, fmt.Errorf("read the columns of %s: %w", s.m.Name, err)
		}
		has := func(name string) bool {
			return slices.ContainsFunc(columns, func(c sqldb.Column) bool { return c.Name == name })
		}
		present, outcomes, batches = has(waitUntil), has(FailedKeyColumn), has(FailureColumn)
	}
	present, outcomes, batches = present || indexed, outcomes || keysIndexed, batches || batchesIndexed
	s.mu.Lock()
	defer s.mu.Unlock()
	s.present, s.outcomes, s.batches, s.checked = present, outcomes, batches, time.Now()
	return present, nil
}

// Detected returns the last result of Present, without a query.
func (s *Steering) Detected() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.present
}

// HasOutcomes reports whether the last call of Present found the migration "outcomes".
func (s *Steering) HasOutcomes() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.outcomes
}

// HasBatches reports whether the last call of Present found the migration "batches".
func (s *Steering) HasBatches() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.batches
}

// keyIndex is an index of the migration "outcomes".
const keyIndex = "outbox_tasks_key_idx"

// waitUntil is a column of ReadyIndex that only MySQL has.
const waitUntil = "wait_until"

// ReadyIndex is the index of the pending tasks that are due.
const ReadyIndex = "outbox_tasks_ready_idx"

// Forget makes Present check again. Call it after a statement has failed, because the migration may
// have been reverted.
func (s *Steering) Forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checked = time.Time{}
}

// Refresh is for a change that a stale answer would make wrong. It checks again, unless the table
// is known to have all migrations.
func (s *Steering) Refresh(ctx context.Context) error {
	if !s.HasBatches() {
		s.Forget()
	}
	_, err := s.Present(ctx)
	return err
}

// Require returns an error that names a feature, unless the table has the migration.
func (s *Steering) Require(ctx context.Context, feature string) error {
	if present, err := s.Present(ctx); err != nil || present {
		return err
	}
	return s.missing(feature)
}

func (s *Steering) missing(feature string) error {
	if !s.m.NativeTasks {
		return s.m.Unsupported("an adopted table cannot store "+feature, "use the table outbox_tasks")
	}
	return outrider.WithHint(fmt.Errorf("table %s needs a migration for %s", s.m.Name, feature),
		"upgrade all workers, and then run: outrider migrate up --set tasks")
}
