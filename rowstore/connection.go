package rowstore

import (
	"context"
	"database/sql"
	"database/sql/driver"
)

// ConnectionErrors is an optional extension of Errors.
type ConnectionErrors interface {
	// NeedsReconnect reports whether an error can persist on a connection although
	// a new connection would work, as "read-only" does after a failover.
	NeedsReconnect(error) bool
}

func (d *db) needsReconnect(err error) bool {
	if err == nil {
		return false
	}
	errs, ok := d.errs.(ConnectionErrors)
	return ok && errs.NeedsReconnect(err)
}

// discardConn closes a connection instead of returning it to its pool. The
// connection must have no open transaction.
func discardConn(c *sql.Conn) {
	_ = c.Raw(func(any) error { return driver.ErrBadConn }) // returns that error
}

// discardIdle closes the idle connections of all pools of the Store. One that is
// used only for reading would otherwise stay connected to a former primary.
func (d *db) discardIdle(ctx context.Context) {
	for _, pool := range d.pools {
		for n := pool.Stats().Idle; n > 0 && pool.Stats().Idle > 0; n-- {
			c, err := pool.Conn(ctx)
			if err != nil {
				break
			}
			discardConn(c)
		}
	}
}

// read runs queries that are not part of a write transaction.
func (d *db) read(ctx context.Context, f func(querier) error) error {
	if d.inspectSetup != "" {
		return d.once(ctx, func(t *tx) error { return f(t.tx) })
	}
	if err := d.guard.check(ctx); err != nil {
		return err
	}
	err := f(d.pool)
	if d.needsReconnect(err) {
		d.discardIdle(ctx)
	}
	return err
}
