//go:build linux

package failover

import (
	"database/sql"
	"fmt"
	"testing"

	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

type engine string

const (
	postgres engine = "postgres"
	mySQL    engine = "mysql"
	mariaDB  engine = "mariadb"
)

func (e engine) either(postgresText, mysqlText string) string {
	if e == postgres {
		return postgresText
	}
	return mysqlText
}

// dsn connects to the test's database. The user shop cannot write to a read-only server.
func (e engine) dsn(user, address string) string {
	return fmt.Sprintf(e.either("postgres://%s@%s/postgres?sslmode=disable", "mysql://%s@%s/shop"), user, address)
}

func (e engine) open(t *testing.T, dsn string) capturetest.DB {
	t.Helper()
	if e == postgres {
		return capturetest.Open(t, "pgx", dsn)
	}
	return capturetest.Open(t, "mysql", testdb.MySQLDriverDSN(t, dsn))
}

// server has connections that bypass the proxy.
type server struct {
	address string
	admin   capturetest.DB
	app     *sql.DB
}

func newServer(t *testing.T, e engine, address string) *server {
	t.Helper()
	return &server{address, e.open(t, e.dsn(e.either("postgres", "root"), address)), e.open(t, e.dsn("shop", address)).DB}
}

// pair controls two servers. At first, A is the primary and B is its read-only replica.
type pair interface {
	servers() (a, b *server)
	// catchUp waits until B has all that A has committed.
	catchUp()
	stopReplication()
	startReplication()
	// demote makes A read-only, and keeps its connections.
	demote()
	// promote makes B writable.
	promote()
}

func newPair(t *testing.T, e engine) pair {
	t.Helper()
	if testing.Short() {
		t.Skip("starts database servers")
	}
	if e == postgres {
		return newPostgresPair(t)
	}
	return newMySQLPair(t, e)
}
