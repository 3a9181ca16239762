package mylogin

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
)

type driverConn = connpool.Conn

// trackedConn is a connection that is used only while it leads to the server that was admitted.
//
// A proxy can replace the server behind an open connection. A store's connection therefore sends an
// assertion before each statement or transaction, in the same packet. If the assertion fails, the
// server skips the rest of the packet. A poll can omit it; see dbserver.Trust.
type trackedConn struct {
	driverConn
	tracker   *dbserver.Tracker
	link      *dbserver.Link
	address   string
	assertion string // "" if statements are sent unchanged

	// These belong to the current user of a pool's connection.
	database   string
	unverified bool // the assertion is omitted

	inTx     bool
	verified bool      // the assertion has succeeded in the current transaction
	passed   time.Time // when it last succeeded before a query
}

// prefix returns the text to send before a statement.
func (c *trackedConn) prefix(query string) string {
	if c.assertion == "" || c.unverified || c.verified || query == `show warnings` { // the assertion would clear the warnings
		return ""
	}
	return c.assertion + `; `
}

// ExecContext implements driver.ExecerContext.
func (c *trackedConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	prefix := c.prefix(query)
	result, err := c.driverConn.ExecContext(ctx, prefix+query, args)
	if all, ok := result.(mysql.Result); ok && prefix != "" {
		result = afterAssertion{all}
	}
	return result, c.finish(err)
}

// QueryContext implements driver.QueryerContext. The driver skips the result of the assertion.
func (c *trackedConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	prefix := c.prefix(query)
	if !c.inTx && dbserver.Trusts(ctx, c.passed) {
		prefix = ""
	}
	rows, err := c.driverConn.QueryContext(ctx, prefix+query, args)
	if err == nil && prefix != "" {
		c.passed = time.Now()
	}
	return rows, c.finish(err)
}

// PrepareContext implements driver.ConnPrepareContext. A statement is prepared only if the driver
// cannot interpolate its arguments, and then cannot share a packet with the assertion.
func (c *trackedConn) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	if c.prefix(query) != "" {
		if _, err := c.ExecContext(ctx, `do 0`, nil); err != nil {
			return nil, err
		}
	}
	return c.driverConn.PrepareContext(ctx, query)
}

// setIdleTimeout sets the time after which the server closes the connection if it receives nothing.
func (c *trackedConn) setIdleTimeout(ctx context.Context, d time.Duration) error {
	_, err := c.driverConn.ExecContext(ctx, fmt.Sprintf(`set session wait_timeout = %.0f`, d.Seconds()), nil)
	return err
}

// finish examines the result of a statement.
func (c *trackedConn) finish(err error) error {
	if err != nil && c.tracker.MultiPrimary() && !errors.Is(err, driver.ErrSkip) {
		err = explainNode(c.address, err)
	}
	switch {
	case err == nil:
		c.verified = c.inTx
	case isOtherServer(err):
		c.tracker.Expire()
		return fmt.Errorf("%w: %w", dbserver.ErrChanged, driver.ErrBadConn) // the statement has not run
	case Errors{}.NeedsReconnect(err):
		c.tracker.Expire()
	case c.link.Err() != nil && !errors.Is(err, driver.ErrSkip):
		return fmt.Errorf("%w: %w", c.link.Err(), err)
	}
	return err
}

// ResetSession implements driver.SessionResetter.
func (c *trackedConn) ResetSession(ctx context.Context) error {
	if !c.link.Reusable() {
		return driver.ErrBadConn
	}
	return c.driverConn.ResetSession(ctx)
}

// Close implements driver.Conn.
func (c *trackedConn) Close() error {
	if err := c.driverConn.Close(); c.link.Err() == nil {
		return err
	}
	return nil // the Tracker has closed it
}

// BeginTx implements driver.ConnBeginTx.
func (c *trackedConn) BeginTx(ctx context.Context, options driver.TxOptions) (driver.Tx, error) {
	tx, err := c.driverConn.BeginTx(ctx, options)
	if err != nil {
		return nil, c.finish(err)
	}
	c.inTx = true
	return trackedTx{tx, c}, nil
}

// trackedTx reports the end of a transaction to its connection.
type trackedTx struct {
	tx   driver.Tx
	conn *trackedConn
}

func (t trackedTx) Commit() error   { return t.end(t.tx.Commit()) }
func (t trackedTx) Rollback() error { return t.end(t.tx.Rollback()) }

func (t trackedTx) end(err error) error {
	t.conn.inTx, t.conn.verified = false, false
	return t.conn.finish(err)
}

// afterAssertion omits the result of the assertion.
type afterAssertion struct{ mysql.Result }

func (r afterAssertion) AllRowsAffected() []int64  { return r.Result.AllRowsAffected()[1:] }
func (r afterAssertion) AllLastInsertIds() []int64 { return r.Result.AllLastInsertIds()[1:] }
