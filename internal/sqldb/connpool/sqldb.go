package connpool

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
)

// OpenDB returns a *sql.DB that borrows a connection for each use. Closing it closes c.
func (c *Client) OpenDB() *sql.DB {
	return c.pool.server.Tracker().Register(sql.OpenDB(connector{c}))
}

// Of returns the Client of a result of OpenDB, and nil for any other db.
func Of(db *sql.DB) *Client {
	n, _ := db.Driver().(connector)
	return n.client
}

// Capacity is Client.Capacity for any db. It returns 0 if there is no limit.
func Capacity(db *sql.DB) int {
	if c := Of(db); c != nil {
		return c.Capacity()
	}
	return db.Stats().MaxOpenConnections
}

// Unwrap returns the Server's connection for the argument of sql.Conn.Raw.
func Unwrap(driverConn any) any {
	if b, ok := driverConn.(*borrowed); ok {
		return b.Conn
	}
	return driverConn
}

// connector implements driver.Connector, and also driver.Driver, through which Of finds the Client.
type connector struct{ client *Client }

func (n connector) Driver() driver.Driver { return n }

func (connector) Open(string) (driver.Conn, error) { return nil, errors.ErrUnsupported }

func (n connector) Connect(ctx context.Context) (driver.Conn, error) {
	l, err := n.client.Acquire(ctx)
	if err != nil {
		return nil, err
	}
	return &borrowed{Conn: l.Conn, lease: l}, nil
}

func (n connector) Close() error {
	n.client.Close()
	return nil
}

// borrowed is a Lease as a connection of database/sql.
type borrowed struct {
	Conn
	lease    *Lease
	returned bool
}

// IsValid is called when database/sql is about to keep the connection, which excludes one that has
// reported driver.ErrBadConn. The result makes it call Close instead.
func (b *borrowed) IsValid() bool {
	b.returned = true
	return false
}

func (b *borrowed) Close() error {
	b.lease.end(b.returned)
	return nil
}
