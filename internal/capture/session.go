package capture

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Querier is a connection pool, a connection or a transaction.
type Querier interface {
	outrider.Execer
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// builtInsOnly keeps a transaction from calling functions and operators that the table's owner defined.
const builtInsOnly = `set local search_path = pg_catalog, pg_temp`

// liftTimeouts exempts a transaction from the role's limits. PostgreSQL 17 added transaction_timeout.
const liftTimeouts = `set local statement_timeout = 0; set local idle_in_transaction_session_timeout = 0;
	select pg_catalog.set_config('transaction_timeout', '0', true) where pg_catalog.current_setting('transaction_timeout', true) is not null`

// inspecting runs short queries whose table names are qualified or belong to the catalog.
func (db DB) inspecting(ctx context.Context, queries func(sqldb.Conn) error) error {
	if db.Dialect != outrider.Postgres {
		return queries(db)
	}
	tx, err := db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted, ReadOnly: true})
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := execAll(ctx, tx, builtInsOnly+"; set local jit = off"); err != nil {
		return err
	}
	return queries(tx)
}

// unlimited runs a transaction to which the role's timeouts do not apply.
func (db DB) unlimited(ctx context.Context, work func(*sql.Tx) error) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer discard(conn)
	if db.Dialect == outrider.MySQL {
		if err := liftMySQLTimeouts(ctx, conn); err != nil {
			return err
		}
	}
	tx, err := conn.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if db.Dialect == outrider.Postgres {
		if err := execAll(ctx, tx, liftTimeouts); err != nil {
			return err
		}
	}
	if err := work(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// liftMySQLTimeouts changes the session, which the caller must discard.
func liftMySQLTimeouts(ctx context.Context, conn *sql.Conn) error {
	var version string
	if err := conn.QueryRowContext(ctx, `select version()`).Scan(&version); err != nil {
		return err
	}
	limits := "max_execution_time = 0"
	if strings.Contains(version, "MariaDB") {
		limits = "max_statement_time = 0, idle_transaction_timeout = 0, idle_readonly_transaction_timeout = 0"
	}
	return execAll(ctx, conn, "set session wait_timeout = 604800, "+limits)
}

// discard ends a session, and with it its locks and settings.
func discard(conn *sql.Conn) {
	_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // returns that error
}
