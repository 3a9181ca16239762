package task

import (
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/backoff"
	"github.com/outrider-dev/outrider/store"
)

// Backoff makes the delay after a failed attempt grow exponentially. Random jitter adds 10% to 50%
// to each delay, including Cap. The zero value disables backoff.
//
// The retry delay of Config.Tasks and the delay of RetryAfter remain minimums. Snooze and Postpone
// are not affected while they use no attempt.
type Backoff struct {
	// Base is the delay after the first attempt. It doubles with each further one.
	Base time.Duration

	// Cap is the maximum delay before jitter. It must be at least Base.
	Cap time.Duration
}

// delay returns the delay after an attempt, counted from 1.
func (b Backoff) delay(attempt int) time.Duration {
	return backoff.Jitter(backoff.Doubled(b.Base, b.Cap, attempt-1))
}

// delayAfter returns the delay that Backoff and RetryPolicy require after a task's failed attempt, or 0 without them.
func (cfg *Config) delayAfter(t *store.Task) time.Duration {
	delay := cfg.Backoff.delay(t.Attempts)
	if cfg.RetryPolicy != nil {
		delay = max(delay, cfg.RetryPolicy(t.Type, t.Attempts))
	}
	return delay
}

func (b Backoff) validate(table store.TaskFeatures) error {
	if b == (Backoff{}) {
		return nil
	}
	if b.Base <= 0 || b.Cap < b.Base {
		return fmt.Errorf("task: Config.Backoff has Base %v and Cap %v; Base must be positive, and Cap at least Base", b.Base, b.Cap)
	}
	if !table.Delays {
		return outrider.WithHint(errors.New("task: Config.Backoff needs NextAttempt or Workers in the table's mapping"),
			"map NextAttempt, or set Workers to store the delay by advancing ClaimedAt")
	}
	return nil
}
