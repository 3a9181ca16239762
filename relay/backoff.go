package relay

import (
	"math"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/backoff"
)

func (r Retry) backoff(n int) time.Duration { return doubled(r.Base, r.Cap, n-1) }

// doubled is base * 2^n, at most limit, but at least base.
func doubled(base, limit time.Duration, n int) time.Duration { return backoff.Doubled(base, limit, n) }

// longer adds up without running over.
func longer(a, b time.Duration) time.Duration {
	if a > math.MaxInt64-b {
		return math.MaxInt64
	}
	return a + b
}

// after is the delay of a failure with a destination's wish in it, which is a
// floor under the jitter.
func (r Retry) after(n int, wish time.Duration, random *backoff.Source) time.Duration {
	return random.Jitter(max(r.backoff(n), wish))
}
