package tasks

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// keySweep frees the keys of tasks that have failed under a worker that did not know of the migration
// "outcomes", because it had not noticed it yet, or is of an earlier release.
//
// A worker sweeps once when it first finds the migration. If that happens while it runs, it sweeps
// again a little later, because it may have been recording a failure in a transaction that had not committed yet.
type keySweep struct {
	mu     sync.Mutex
	absent bool      // a claim has found the table without the migration since the last sweep
	done   bool      // no sweep is due
	dueAt  time.Time // of the next sweep
}

// runIfDue does not fail the claim, and tries again later.
func (s *keySweep) runIfDue(ctx context.Context, o *state.Outbox) {
	if !o.NativeTasks || !s.mu.TryLock() {
		return
	}
	defer s.mu.Unlock()
	if !o.Steering.HasOutcomes() {
		s.absent, s.done = true, false
		return
	}
	if s.done || time.Now().Before(s.dueAt) {
		return
	}
	holders := o.Quoted + ` where ` + state.HoldsFailedKey + ` limit ` + strconv.Itoa(state.MaintenanceBatch)
	keys, err := o.Keys.Select(o.Background.With(ctx), holders)
	if err == nil && len(keys) > 0 {
		err = o.Background.Write(ctx, func(t *state.Tx) error {
			locked, err := o.Keys.Filter(t, keys, state.HoldsFailedKey, o.SkipLocked())
			if err != nil {
				return err
			}
			return o.FailedKeys.Free(t, locked)
		})
	}
	if err != nil {
		o.Log.Warn("could not free the unique keys of failed tasks", "table", o.Name, "error", err)
	}
	s.done, s.absent, s.dueAt = err == nil && len(keys) == 0 && !s.absent, false, time.Now().Add(recheckInterval)
}
