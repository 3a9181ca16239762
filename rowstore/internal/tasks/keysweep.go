package tasks

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// keySweep frees the unique keys that workers of release 0.10.0 leave in failed tasks.
//
// Such a worker frees no keys until it notices the migration "outcomes". It can therefore fail a task
// after this process has started, and stop before its own sweep. An open transaction can delay that
// failure indefinitely, so the sweeps never end. Their interval doubles while they find nothing.
type keySweep struct {
	mu       sync.Mutex
	interval time.Duration
	dueAt    time.Time // of the next sweep
}

// runIfDue logs an error instead of failing the claim.
func (s *keySweep) runIfDue(ctx context.Context, o *state.Outbox) {
	if !o.NativeTasks || !s.mu.TryLock() {
		return
	}
	defer s.mu.Unlock()
	if time.Now().Before(s.dueAt) {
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
	s.interval = max(2*s.interval, recheckInterval)
	if err != nil || len(keys) > 0 {
		s.interval = recheckInterval
	}
	s.dueAt = time.Now().Add(s.interval)
}
