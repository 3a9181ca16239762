package config

import (
	"cmp"
	"time"

	"github.com/outrider-dev/outrider/rowstore"
)

// starterTimeout is the timeout that init, adopt and dev set, because the default is too short for a slow API.
const starterTimeout = 5 * time.Minute

// TimeoutWithin returns the longest timeout for a claim that cannot be renewed. The attempt must end
// before the worker gives up the claim, which it does up to a tenth of stuckAfter early.
func TimeoutWithin(stuckAfter time.Duration) time.Duration {
	return min(stuckAfter-min(stuckAfter/8, 10*time.Second), 24*time.Hour) // the maximum of timeout
}

// AdoptedTimeout returns the timeout that adopt writes for a table.
func AdoptedTimeout(table rowstore.Table) time.Duration {
	if table.ClaimedBy != "" {
		return starterTimeout
	}
	return TimeoutWithin(cmp.Or(table.StuckAfter, 5*time.Minute))
}
