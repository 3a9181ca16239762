package mylogin

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/secret"
)

const (
	// responseTimeout limits the wait on a connection that has stopped responding. No statement of a pool takes as long.
	responseTimeout = 30 * time.Second
	// lockIdleTimeout applies to dedicated connections, which hold a lock between renewals, but no transaction.
	lockIdleTimeout = 7 * 24 * time.Hour
)

// NewPool returns a pool whose connections allow multiple statements. It does not connect.
func NewPool(dsn string, source secret.Source, size connpool.Size) (*connpool.Pool, error) {
	c, err := newConnector(dsn, source)
	if err != nil {
		return nil, err
	}
	c.config.ReadTimeout = cmp.Or(c.config.ReadTimeout, responseTimeout)
	c.config.WriteTimeout = cmp.Or(c.config.WriteTimeout, responseTimeout)
	c.config.MultiStatements = true // for Pipeline; sqldb.ParseFragment keeps semicolons out of a mapping's SQL
	c.verify, c.limited = true, true
	return connpool.New(server{c}, size), nil
}

// server implements connpool.Server.
type server struct{ connector connector }

func (s server) Tracker() *dbserver.Tracker { return s.connector.tracker }

// IsFull includes a proxy's own errors, because proxies have no common number for their limits.
func (server) IsFull(err error) bool {
	c := code(err)
	return c == codeServerFull || c == codeUserFull || c == codeUserLimit || c == codeUnspecified || fromProxy(c)
}

func (s server) Connect(ctx context.Context) (connpool.Conn, error) {
	opened, err := s.connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	conn, ok := opened.(connpool.Conn)
	if !ok {
		return nil, errors.Join(fmt.Errorf("unsupported connection type %T", opened), opened.Close())
	}
	return conn, nil
}

// OpenClient returns a *sql.DB on a result of NewPool. It uses the database of dsn, which can differ
// from the pool's. With verify, each statement proves its server; see trackedConn.
func OpenClient(pool *connpool.Pool, class connpool.Class, dsn string, verify bool) (*sql.DB, error) {
	config, err := ParseDSN(dsn)
	if err != nil {
		return nil, err
	}
	database := config.DBName
	prepare := func(ctx context.Context, conn connpool.Conn, class connpool.Class) error {
		c, ok := conn.(*trackedConn)
		if !ok {
			return errors.New("the pool does not lead to MySQL")
		}
		if c.unverified = !verify; c.database != database {
			if _, err := c.driverConn.ExecContext(ctx, `use `+sqldb.For(outrider.MySQL).Quote(database), nil); err != nil {
				return Explain(err)
			}
			c.database = database
		}
		if class == connpool.Dedicated {
			return c.setIdleTimeout(ctx, lockIdleTimeout)
		}
		return nil
	}
	return pool.Client(class, connpool.Session{Key: database, Prepare: prepare}).OpenDB(), nil
}
