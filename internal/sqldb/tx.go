package sqldb

import (
	"cmp"
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider"
)

// Conn is what pools, connections and transactions have in common.
type Conn interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// Querier runs queries, either in a transaction (Tx) or one at a time on a pool (DB.With).
type Querier interface {
	Row(dest []any, query string, args ...any) error
	Rows(scan func(*sql.Rows) error, query string, args ...any) error
	Try(scan func(*sql.Rows) error, query string, args ...any) error
}

// With returns a Querier that runs each query on the pool, under a context.
func (d *DB) With(ctx context.Context) Querier { return pooled{d, ctx} }

type pooled struct {
	db  *DB
	ctx context.Context
}

func (p pooled) Row(dest []any, query string, args ...any) error {
	return p.db.Row(p.ctx, dest, query, args...)
}

func (p pooled) Rows(scan func(*sql.Rows) error, query string, args ...any) error {
	return p.db.Rows(p.ctx, scan, query, args...)
}

// Tx runs statements on one Conn, which is a transaction except in DB.Read and DB.On.
type Tx struct {
	Dialect
	DB   *DB
	Ctx  context.Context
	Conn Conn
	// Affected is the total number of rows that calls of Exec have matched.
	Affected int64

	batch    *Batch    // see DB.Record
	pipeline *pipeline // see DB.WritePipelined
}

// On returns a Tx for a connection or transaction that the caller manages.
func (d *DB) On(ctx context.Context, conn Conn) *Tx {
	return &Tx{Dialect: d.Dialect, DB: d, Ctx: ctx, Conn: conn}
}

// Exec runs a statement and returns the number of rows that it matched.
func (t *Tx) Exec(query string, args ...any) (int64, error) {
	if t.batch != nil {
		t.batch.add(query, args)
		return -1, nil
	}
	if t.pipeline != nil {
		return -1, t.pipeline.add(t.Ctx, Statement{Query: query, Args: args})
	}
	result, err := t.Conn.ExecContext(t.Ctx, t.DB.Bind(query), args...)
	if err != nil {
		return 0, err
	}
	n, err := result.RowsAffected()
	t.Affected += n
	return n, err
}

// Control runs a statement that has no arguments and writes no rows, such as SAVEPOINT.
func (t *Tx) Control(statement string) error {
	if t.pipeline != nil {
		return t.pipeline.add(t.Ctx, Statement{Query: statement})
	}
	_, err := t.Conn.ExecContext(t.Ctx, statement)
	return err
}

// Insert runs an INSERT and returns the value that the database generated for a column.
func (t *Tx) Insert(generated, query string, args ...any) (n int64, err error) {
	if t.Kind() != outrider.MySQL {
		err = t.Row([]any{&n}, query+` returning `+generated, args...)
		return n, err
	}
	result, err := t.Conn.ExecContext(t.Ctx, t.DB.Bind(query), args...)
	if err != nil {
		return 0, err
	}
	return result.LastInsertId()
}

// Row runs a query that returns one row.
func (t *Tx) Row(dest []any, query string, args ...any) error {
	if t.pipeline != nil {
		missing := sql.ErrNoRows
		err := t.Rows(func(r *sql.Rows) error { missing = nil; return r.Scan(dest...) }, query, args...)
		return cmp.Or(err, missing)
	}
	return t.DB.rewritten(query, func(query string) error {
		return t.Conn.QueryRowContext(t.Ctx, t.DB.Bind(query), args...).Scan(dest...)
	})
}

// Rows calls scan for each row of a query. If scan is nil, the rows are discarded.
func (t *Tx) Rows(scan func(*sql.Rows) error, query string, args ...any) error {
	if t.pipeline != nil {
		return cmp.Or(t.Queue(scan, query, args...), t.Flush())
	}
	return t.DB.rewritten(query, func(query string) error { return Query(t.Ctx, t.Conn, scan, t.DB.Bind(query), args...) })
}

// Query calls scan for each row of a query, which it sends unchanged. If scan is nil, the rows are
// discarded.
func Query(ctx context.Context, conn Conn, scan func(*sql.Rows) error, query string, args ...any) error {
	rows, err := conn.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close() // Err reports any failure
	return scanAll(rows, scan)
}

func scanAll(rows *sql.Rows, scan func(*sql.Rows) error) error {
	for rows.Next() {
		if scan == nil {
			continue
		}
		if err := scan(rows); err != nil {
			return err
		}
	}
	return rows.Err()
}

// Collect scans each row into the columns of a new T, and closes rows.
func Collect[T any](rows *sql.Rows, columns func(*T) []any) ([]T, error) {
	defer rows.Close()
	var all []T
	for rows.Next() {
		var row T
		if err := rows.Scan(columns(&row)...); err != nil {
			return nil, err
		}
		all = append(all, row)
	}
	return all, rows.Err()
}

// OneColumn is the argument of Collect for a query that returns a single column.
func OneColumn[T any](value *T) []any { return []any{value} }
