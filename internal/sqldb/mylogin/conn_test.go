package mylogin

import (
	"database/sql"
	"errors"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// MariaDB lets a session change its server_id, which looks like a proxy that has replaced the server.
func TestStatementsDoNotRunOnAnotherServer(t *testing.T) {
	t.Parallel()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	dsn := testdb.MariaDB(t)
	shared, err := NewPool(dsn, nil, connpool.Size{Limit: 1})
	check(shared, err)
	pool, err := OpenClient(shared, connpool.Delivery, dsn, true)
	check(pool, err)
	defer pool.Close()
	check(pool.Exec(`create table t (n int)`))
	const insert = `insert into t values (1)`
	for name, run := range map[string]func(*sql.Conn) error{
		"empty result": func(c *sql.Conn) error { return c.QueryRowContext(ctx, `select n from t`).Scan(new(int)) },
		"pipeline":     func(c *sql.Conn) error { return Pipeline(ctx, c, []string{insert}, nil) },
		"poll": func(c *sql.Conn) error {
			return c.QueryRowContext(dbserver.Trust(ctx, time.Nanosecond), `select 1`).Scan(new(int))
		},
		"write after a trusting poll": func(c *sql.Conn) error {
			trusting := dbserver.Trust(ctx, time.Hour)
			check(nil, c.QueryRowContext(trusting, `select 1`).Scan(new(int)))
			_, err := c.ExecContext(trusting, insert)
			return err
		},
		"transaction": func(c *sql.Conn) error {
			tx, err := c.BeginTx(ctx, nil)
			check(tx, err)
			_, err = tx.Exec(insert)
			return errors.Join(err, tx.Commit())
		},
	} {
		conn, err := pool.Conn(ctx)
		check(conn, err)
		check(nil, conn.QueryRowContext(ctx, `select 1`).Scan(new(int)))
		check(conn.ExecContext(ctx, `set session server_id = @@server_id + 1`))
		if err := run(conn); !errors.Is(err, dbserver.ErrChanged) {
			t.Errorf("%s: error = %v", name, err)
		}
		conn.Close()
		if err := pool.QueryRow(`select n from t`).Scan(new(int)); !errors.Is(err, sql.ErrNoRows) {
			t.Errorf("%s: the next query returned %v, want no rows", name, err)
		}
	}
}
