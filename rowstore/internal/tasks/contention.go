package tasks

import (
	"errors"
	"fmt"
	"time"
)

// A claim never waits for a row of {rates}, because the holder of the lock can be frozen. It omits the types
// that need the row, and these try again after a delay that grows between these values.
const (
	minContentionDelay = 2 * time.Millisecond
	maxContentionDelay = 100 * time.Millisecond
)

var (
	// errContended reports that another transaction has locked a limit.
	errContended = errors.New("another worker is claiming these tasks")
	// errYields reports that a type with a higher priority needs a limit. It has the same consequences.
	errYields = fmt.Errorf("%w, or will for a higher priority", errContended)
)

// contention remembers since when the claims of each type have met a lock.
type contention struct{ since sharedMap[string, time.Time] }

// delay records another such claim, and returns the time until the next attempt.
func (c *contention) delay(taskType string) time.Duration {
	if c.since.get(taskType).IsZero() {
		c.since.set(taskType, time.Now())
	}
	return min(max(minContentionDelay, c.age(taskType)/4), maxContentionDelay)
}

// age is 0 if the last claim of a type has met no lock.
func (c *contention) age(taskType string) time.Duration {
	if since := c.since.get(taskType); !since.IsZero() {
		return time.Since(since)
	}
	return 0
}

func (c *contention) end(taskType string) { c.since.m.Delete(taskType) }
