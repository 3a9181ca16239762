// Package backoff computes exponential delays with jitter, for events and tasks.
package backoff

import (
	"math"
	"math/rand/v2"
	"time"
)

// Doubled returns base * 2^n, at most limit, but at least base. It does not overflow.
func Doubled(base, limit time.Duration, n int) time.Duration {
	d := base
	for ; n > 0 && d > 0 && d < limit; n-- {
		if d > limit/2 {
			return limit
		}
		d *= 2
	}
	return d
}

// Jitter is Source.Jitter with the global generator.
func Jitter(d time.Duration) time.Duration { return (*Source)(nil).Jitter(d) }

// Jitter adds 10% to 50% to a delay, so that simultaneous failures are not retried together.
func (s *Source) Jitter(d time.Duration) time.Duration {
	extra := time.Duration(float64(d) * (0.1 + 0.4*rand.New(s).Float64()))
	if extra < 0 || d > math.MaxInt64-extra {
		return math.MaxInt64
	}
	return d + extra
}
