package tasks

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// A write whose row is locked is tried again at an interval that doubles between these values. The
// upper one is short, because other workers can recover an expired claim as soon as its row is unlocked.
const (
	minLockedDelay = 4 * time.Millisecond
	maxLockedDelay = 128 * time.Millisecond
)

// The error numbers of a query that has reached its time limit.
const (
	mariadbQueryTimeout = 1969
	mysqlQueryTimeout   = 3024
)

// retryLocked repeats a write while it returns errLocked, until ctx ends. If its argument is 0, write
// must skip a locked row. Otherwise it waits that long for the lock, in a transaction of its own.
func (c *claim) retryLocked(ctx context.Context, waiters *state.LockWaiters, write func(wait time.Duration) error) error {
	err := write(0)
	if !errors.Is(err, errLocked) {
		return err
	}
	waiters.Join(&c.waiter)
	defer waiters.Leave(&c.waiter)
	for delay := minLockedDelay; errors.Is(err, errLocked); delay = min(2*delay, maxLockedDelay) {
		// Calls wake at the same multiples of the delay, so that they share a transaction again.
		if !ctxtime.Sleep(ctx, delay-time.Duration(time.Now().UnixNano())%delay) {
			return fmt.Errorf("%w: %w", errLocked, ctx.Err())
		}
		wait := waiters.BeginTurn(&c.waiter)
		err = write(wait)
		if wait > 0 {
			waiters.EndTurn(&c.waiter, err != nil)
		}
	}
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return fmt.Errorf("%w: %w", errLocked, err)
	}
	return err
}

// afterLock returns a transaction that waits for the lock of a task's row, and then runs f. If the wait
// reaches its limit, the error is errLocked. The server enforces the limit, so the connection stays usable.
func (w ownership) afterLock(c *claim, limit time.Duration, f func(*state.Tx) error) func(*state.Tx) error {
	return func(t *state.Tx) (err error) {
		verb := `select`
		if t.Kind() == outrider.Postgres {
			err = t.Control(fmt.Sprintf(`set local lock_timeout = %d`, limit.Milliseconds()))
		} else { // MariaDB reads the first comment, and MySQL the second
			verb = fmt.Sprintf(`/*M! set statement max_statement_time = %g for */ select /*+ max_execution_time(%d) */`, limit.Seconds(), limit.Milliseconds())
		}
		if err == nil {
			in, args := w.m.Keys.In(c.keys())
			err = t.Rows(nil, verb+` 1 from `+w.m.ByID+` where `+in+strings.TrimSuffix(w.skipLocked, ` skip locked`), args...)
		}
		if err == nil {
			err = f(t)
		}
		if t.Ctx.Err() != nil || t.DB.IsLockConflict(err) || sqldb.IsMySQLError(err, mariadbQueryTimeout, mysqlQueryTimeout) {
			return errLocked
		}
		return err
	}
}
