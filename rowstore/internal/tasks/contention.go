package tasks

import (
	"database/sql"
	"errors"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// A claim never waits for a row of {rates}, because a worker claims its types one after another, and the
// holder of the lock can be frozen. It tries again after a delay that grows between these values.
const (
	minContentionDelay = 2 * time.Millisecond
	maxContentionDelay = 100 * time.Millisecond
)

// errContended reports that another transaction has locked a limit, or that a claim yields.
var errContended = errors.New("another worker is claiming these tasks")

// missingRateError reports that a row of {rates} does not exist. It is created outside the claim's
// transaction, because other workers would have to wait for an uncommitted insert.
type missingRateError struct{ source, name string }

func (missingRateError) Error() string { return "the row for a limit does not exist" }

func (e missingRateError) create(t *state.Tx) error { return state.LockRate(t, e.source, e.name) }

// rateLock is an attempt to lock a row of {rates} without waiting.
type rateLock struct {
	source, name string
	locked       bool
	next, now    int64     // the row's time and the database's, if it is locked
	readAt       time.Time // now, by the clock of this process
}

// queue sends the attempt with the next round trip.
func (l *rateLock) queue(t *state.Tx) error {
	return t.Queue(func(r *sql.Rows) error {
		l.locked, l.readAt = true, time.Now()
		return r.Scan(&l.next, &l.now)
	}, `select next_at, `+t.Now()+` from {rates} where source = ? and name = ?`+t.SkipLocked(), l.source, l.name)
}

// check follows that round trip. It returns nil if the row is locked, and otherwise errContended or a missingRateError.
func (l *rateLock) check(t *state.Tx) error {
	if l.locked {
		return nil
	}
	switch err := t.Row([]any{new(int)}, `select 1 from {rates} where source = ? and name = ?`, l.source, l.name); {
	case errors.Is(err, sql.ErrNoRows):
		return missingRateError{l.source, l.name}
	case err != nil:
		return err
	}
	return errContended
}

// checkWithin is check, and lowers a time that is further ahead than a claim can write. A slower rate or another clock has left it.
func (l *rateLock) checkWithin(t *state.Tx, ahead int64) error {
	if err := l.check(t); err != nil || l.next <= l.now+ahead {
		return err
	}
	l.next = l.now + ahead
	return l.write(t, l.next)
}

func (l *rateLock) write(t *state.Tx, next int64) error {
	_, err := t.Exec(`update {rates} set next_at = ? where source = ? and name = ?`, next, l.source, l.name)
	return err
}

// certify makes a claim that has only locked the row conflict with such a claim on another node of a cluster.
func (l *rateLock) certify(t *state.Tx) error {
	if !l.locked || !t.DB.Server.MultiPrimary() {
		return nil
	}
	return l.write(t, l.next^1) // a row that does not change is not replicated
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
