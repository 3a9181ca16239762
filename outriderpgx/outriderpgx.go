// Package outriderpgx lets outrider write through pgx: a transaction, a
// connection or a pool.
package outriderpgx

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider"
)

// Conn is what pgx.Tx, *pgx.Conn, *pgxpool.Conn and *pgxpool.Pool have in
// common.
type Conn interface {
	Exec(ctx context.Context, query string, args ...any) (pgconn.CommandTag, error)
	Begin(ctx context.Context) (pgx.Tx, error)
}

// Tx gives Outbox.Add a way to write through pgx. It is meant for a pgx.Tx.
// Writes refuse a pool, or a connection that is in no transaction, unless you pass
// the result through outrider.WithoutTransaction. Given nil, Add says so. The result
// also serves Outbox.FindTask and Outbox.FindTaskByKey, which accept a pool.
func Tx(c Conn) outrider.Execer {
	if v := reflect.ValueOf(c); !v.IsValid() || v.Kind() == reflect.Pointer && v.IsNil() {
		return nil
	}
	return adapter{c}
}

type adapter struct{ conn Conn }

func (a adapter) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	tag, err := a.conn.Exec(ctx, query, args...)
	return result(tag.RowsAffected()), err
}

// ScanRow implements outrider.RowScanner. QueryRow is not part of Conn, which applications may implement.
func (a adapter) ScanRow(ctx context.Context, dest []any, query string, args ...any) error {
	q, ok := a.conn.(interface {
		QueryRow(ctx context.Context, query string, args ...any) pgx.Row
	})
	if !ok {
		return outrider.WithHint(fmt.Errorf("%T lacks the method QueryRow: %w", a.conn, errors.ErrUnsupported), "pass the pool, connection or pgx.Tx, or a type that embeds it")
	}
	return q.QueryRow(ctx, query, args...).Scan(dest...) // pgx.ErrNoRows matches sql.ErrNoRows
}

// InTx begins a transaction where there is none. pgx would begin a savepoint
// inside of its Tx, which is of no use here, and on a connection that is in a
// transaction by a statement it would commit that one.
func (a adapter) InTx(ctx context.Context, fn func(outrider.Execer) error) error {
	var conn *pgx.Conn
	switch c := a.conn.(type) {
	case *pgx.Conn:
		conn = c
	case interface{ Conn() *pgx.Conn }: // pgx.Tx, *pgxpool.Conn
		conn = c.Conn()
	}
	if conn != nil && conn.PgConn().TxStatus() != 'I' {
		return fn(a)
	}
	return pgx.BeginFunc(ctx, a.conn, func(tx pgx.Tx) error { return fn(adapter{tx}) })
}

// Autocommits serves outrider.CheckTransaction. It identifies the types of pgxpool by their methods,
// so that applications need not link that package.
func (a adapter) Autocommits() bool {
	switch c := a.conn.(type) {
	case pgx.Tx:
		return false
	case *pgx.Conn:
		return c.PgConn().TxStatus() == 'I'
	case interface{ Conn() *pgx.Conn }: // *pgxpool.Conn
		return c.Conn() != nil && adapter{c.Conn()}.Autocommits()
	case interface{ Reset() }: // *pgxpool.Pool
		return true
	}
	return false
}

type result int64

func (r result) RowsAffected() (int64, error) { return int64(r), nil }

func (result) LastInsertId() (int64, error) {
	return 0, errors.New("PostgreSQL does not support LastInsertId")
}
