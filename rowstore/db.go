package rowstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
)

// Errors is how a driver's errors are understood.
type Errors interface {
	// Answered reports whether an error is the server's word: what it ended had no
	// effect.
	Answered(error) bool
	// InTheWay reports whether a transaction was ended for the sake of others, and may
	// be begun again.
	InTheWay(error) bool
	// Explain adds what usually helps, as a hint (outrider.Hint).
	Explain(error) error
}

// db is a pool of connections.
type db struct {
	pool *sql.DB
	*dialect
	prefix string // of the outbox's tables
	errs   Errors
	turn   chan struct{} // filled while somebody writes; nil: many can

	pools        []*sql.DB         // all pools of the Store
	inspectSetup string            // see Config.InspectSetup
	guard        *rowSecurityGuard // nil: statements are not guarded
}

// takeTurn waits until nobody else of this process writes. SQLite has one writer at a
// time, and others ask again and again.
func (d *db) takeTurn(ctx context.Context) (done func(), err error) {
	if d.turn == nil {
		return func() {}, nil
	}
	select {
	case d.turn <- struct{}{}:
		return func() { <-d.turn }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// querier is what pools, connections and transactions have in common.
type querier interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// row runs a query that gives one row.
func (d *db) row(ctx context.Context, dest []any, query string, args ...any) error {
	return d.read(ctx, func(q querier) error { return d.rowOf(ctx, q, dest, query, args...) })
}

func (d *db) rowOf(ctx context.Context, q querier, dest []any, query string, args ...any) error {
	return q.QueryRowContext(ctx, d.bind(query, d.prefix), args...).Scan(dest...)
}

// rows calls scan for each row of a query.
func (d *db) rows(ctx context.Context, scan func(*sql.Rows) error, query string, args ...any) error {
	return d.read(ctx, func(q querier) error { return d.rowsOf(ctx, q, scan, query, args...) })
}

func (d *db) rowsOf(ctx context.Context, q querier, scan func(*sql.Rows) error, query string, args ...any) error {
	r, err := q.QueryContext(ctx, d.bind(query, d.prefix), args...)
	if err != nil {
		return err
	}
	defer r.Close() // Err below tells
	for r.Next() {
		if err := scan(r); err != nil {
			return err
		}
	}
	return r.Err()
}

// tx is a transaction that writes.
type tx struct {
	*db
	ctx   context.Context
	tx    querier
	found int64 // how many rows its statements have written

	rejected *rejections // nil: a rejected row fails the transaction
}

// exec runs a statement and tells how many rows it found.
func (t *tx) exec(query string, args ...any) (int64, error) {
	r, err := t.tx.ExecContext(t.ctx, t.bind(query, t.prefix), args...)
	if err != nil {
		return 0, err
	}
	n, err := r.RowsAffected()
	t.found += n
	return n, err
}

func (t *tx) row(dest []any, query string, args ...any) error {
	return t.rowOf(t.ctx, t.tx, dest, query, args...)
}

func (t *tx) rows(scan func(*sql.Rows) error, query string, args ...any) error {
	return t.rowsOf(t.ctx, t.tx, scan, query, args...)
}

// insert runs one that makes a number, in the column named.
func (t *tx) insert(number, query string, args ...any) (n int64, err error) {
	if t.kind != outrider.MySQL {
		err = t.row([]any{&n}, query+` returning `+number, args...)
		return n, err
	}
	r, err := t.tx.ExecContext(t.ctx, t.bind(query, t.prefix), args...)
	if err != nil {
		return 0, err
	}
	return r.LastInsertId()
}

// tries is how often a transaction is begun that others stand in the way of.
const tries = 10

// write runs f in a transaction, and again where it lost a deadlock.
func (d *db) write(ctx context.Context, f func(*tx) error) error {
	for try := 1; ; try++ {
		err := d.once(ctx, f)
		if try == tries || err == nil || !d.errs.InTheWay(err) {
			return d.explain(err)
		}
		pause := time.NewTimer(rand.N(time.Duration(try) * 5 * time.Millisecond))
		select {
		case <-pause.C:
		case <-ctx.Done():
			return d.explain(err)
		}
	}
}

func (d *db) once(ctx context.Context, f func(*tx) error) (err error) {
	if err := d.guard.check(ctx); err != nil {
		return err
	}
	done, err := d.takeTurn(ctx)
	if err != nil {
		return err
	}
	defer done()
	c, err := d.pool.Conn(ctx)
	if err != nil {
		return err
	}
	defer c.Close() //nolint:errcheck // the commit tells
	defer func() {  // after the rollback
		if d.needsReconnect(err) {
			discardConn(c)
			d.discardIdle(ctx)
		}
	}()
	t, err := c.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer t.Rollback() // nothing to roll back after the commit
	if d.inspectSetup != "" {
		if _, err := t.ExecContext(ctx, d.inspectSetup); err != nil {
			return err
		}
	}
	if err := f(&tx{db: d, ctx: ctx, tx: t}); err != nil {
		return err
	}
	err = t.Commit()
	if err != nil {
		discardConn(c) // SQLite keeps the transaction that it did not commit
	}
	if err == nil || d.errs.Answered(err) || ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return err // a context that has ended keeps package sql from committing
	}
	return fmt.Errorf("%w: %w", storekit.ErrAmbiguous, err)
}

func (d *db) explain(err error) error {
	if err == nil || outrider.Hint(err) != "" {
		return err
	}
	return d.errs.Explain(err)
}

// bit is a truth as the outbox's tables have it.
func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}

// marks are the arguments of n rows of so many columns.
func marks(n, columns int) string {
	one := "(" + strings.TrimSuffix(strings.Repeat("?,", columns), ",") + ")"
	return strings.TrimSuffix(strings.Repeat(one+",", n), ",")
}
