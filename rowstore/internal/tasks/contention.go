package tasks

import (
	"database/sql"
	"errors"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// A claim never waits for a row of {rates}, because a worker claims its types one after another, and the
// holder of the lock can be frozen. It tries again after a delay that grows between these values.
const (
	minContentionDelay = 2 * time.Millisecond
	maxContentionDelay = 100 * time.Millisecond
)

// errContended reports that another transaction has locked a rate or the groups of a type, or that a claim yields.
var errContended = errors.New("another worker is claiming these tasks")

// missingRateError reports that a row of {rates} does not exist. It is created outside the claim's
// transaction, because other workers would have to wait for an uncommitted insert.
type missingRateError struct{ source, name string }

func (missingRateError) Error() string { return "the row for a limit does not exist" }

func (e missingRateError) create(t *state.Tx) error { return state.LockRate(t, e.source, e.name) }

// tryLockRate locks a row of {rates}, or returns errContended or a missingRateError.
func tryLockRate(t *state.Tx, source, name string) error {
	if t.Kind() == outrider.SQLite { // it has one writer
		return state.LockRate(t, source, name)
	}
	const query = `select 1 from {rates} where source = ? and name = ?`
	err := t.Row([]any{new(int)}, query+t.SkipLocked(), source, name)
	if !errors.Is(err, sql.ErrNoRows) {
		return err
	}
	switch err := t.Row([]any{new(int)}, query, source, name); {
	case errors.Is(err, sql.ErrNoRows):
		return missingRateError{source, name}
	case err != nil:
		return err
	}
	return errContended
}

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
