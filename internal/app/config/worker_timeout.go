package config

import (
	"cmp"
	"time"

	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/rowstore"
)

// defaultTimeout returns the timeout of a worker that sets none. adopted is nil for outbox_tasks.
//
// Without claimed_by, a claim cannot be renewed. The attempt must then end before the worker gives up
// the claim, which it does up to a tenth of stuck_after early.
func defaultTimeout(adopted *rowstore.Table) time.Duration {
	if adopted == nil || adopted.ClaimedBy != "" {
		return taskfail.DefaultTimeout
	}
	stuckAfter := cmp.Or(adopted.StuckAfter, 5*time.Minute)
	return min(stuckAfter-min(stuckAfter/8, 10*time.Second), 24*time.Hour) // the maximum of timeout
}
