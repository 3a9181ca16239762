package sqldb

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/sqldb/dbserver"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// Options are the optional settings of a DB.
type Options struct {
	// Prefix replaces the opening brace in a query: {leases} becomes outbox_row_leases.
	Prefix string
	// Errors classifies the driver's errors. Without it, no transaction is retried.
	Errors Errors
	// Setup, if set, runs at the start of every transaction, and every query then runs in a
	// transaction. It is for connections that keep no session state.
	Setup string
	// Stateless marks a DB for operator commands, which hold no session. Setup implies it.
	Stateless bool
	// Pipeline, if set, lets the DB send a Batch. SQLite has none.
	Pipeline Pipeline
}

// DB runs statements on a connection pool.
type DB struct {
	Dialect
	Pool   *sql.DB
	Prefix string
	// Server is nil unless Outrider has opened the pool, to PostgreSQL or MySQL.
	Server *dbserver.Tracker
	// Guard, if set, runs before each query or transaction and can refuse it.
	Guard func(context.Context) error
	// Adopted is the name of an application's table that the statements use, if any. See Explain.
	Adopted string

	errs      Errors
	setup     string
	stateless bool
	pipeline  Pipeline
	writer    chan struct{} // holds a value while a transaction writes; nil unless the database is SQLite
	pools     *[]*sql.DB    // of this DB and its siblings
	rewriter  *Rewriter     // shared with the siblings
	hints     *indexHints   // also shared
}

// New returns a DB for a pool. kind must be a known database.
func New(pool *sql.DB, kind outrider.Dialect, o Options) *DB {
	d := &DB{Dialect: For(kind), Pool: pool, Prefix: o.Prefix, Server: dbserver.Of(pool),
		errs: o.Errors, setup: o.Setup, stateless: o.Stateless || o.Setup != "", pools: &[]*sql.DB{pool}, rewriter: new(Rewriter), hints: &indexHints{}}
	if d.errs == nil {
		d.errs = plainErrors{}
	}
	if kind == outrider.SQLite {
		d.writer = make(chan struct{}, 1)
	} else if !d.Stateless() {
		d.pipeline = o.Pipeline
	}
	return d
}

// Sibling returns a DB without a Guard for another pool of the same database. Siblings take turns
// writing to SQLite and reconnect together. Call it before d is in use.
func (d *DB) Sibling(pool *sql.DB) *DB {
	*d.pools = append(*d.pools, pool)
	sibling := *d
	sibling.Pool, sibling.Guard = pool, nil
	return &sibling
}

// Stateless reports whether the DB was opened with Options.Stateless or Options.Setup.
func (d *DB) Stateless() bool { return d.stateless }

// Bind replaces {table} names and ? placeholders in a query. It leaves quoted text and each
// Fragment unchanged.
func (d *DB) Bind(query string) string {
	query = d.rewrite(query)
	var b strings.Builder
	b.Grow(len(query) + 32)
	kind, args := d.Kind(), 0
	for i := 0; i < len(query); i++ {
		switch c := query[i]; {
		case c == '\'' || c == '"' || c == '`':
			end := i + 1
			for end < len(query) && query[end] != c {
				if query[end] == '\\' && kind == outrider.MySQL {
					end++
				}
				end++
			}
			b.WriteString(query[i:min(end+1, len(query))])
			i = end
		case c == verbatim:
			fragment, _, _ := strings.Cut(query[i+1:], string(verbatim))
			b.WriteString(fragment)
			i += len(fragment) + 1
		case c == '{':
			b.WriteString(d.Prefix)
		case c == '}':
		case c == '?' && kind == outrider.Postgres:
			args++
			b.WriteByte('$')
			b.WriteString(strconv.Itoa(args))
		default:
			b.WriteByte(c)
		}
	}
	return d.CurrentHints(b.String())
}

// Row runs a query that returns one row.
func (d *DB) Row(ctx context.Context, dest []any, query string, args ...any) error {
	return Repeat(func() error { return d.Read(ctx, func(t *Tx) error { return t.Row(dest, query, args...) }) })
}

// Rows calls scan for each row of a query. If scan is nil, the rows are discarded.
func (d *DB) Rows(ctx context.Context, scan func(*sql.Rows) error, query string, args ...any) error {
	for attempt, scanned := 1, false; ; attempt++ {
		err := d.Read(ctx, func(t *Tx) error {
			return t.Rows(func(r *sql.Rows) error {
				if scanned = scan != nil; !scanned {
					return nil
				}
				return scan(r)
			}, query, args...)
		})
		if scanned || attempt == writeAttempts || !isRepeatable(err) {
			return err
		}
	}
}

// Read runs queries that do not need a common transaction.
func (d *DB) Read(ctx context.Context, f func(*Tx) error) error {
	if d.setup != "" {
		return d.WriteOnce(ctx, f)
	}
	if d.Guard != nil {
		if err := d.Guard(ctx); err != nil {
			return err
		}
	}
	err := f(d.On(ctx, d.Pool))
	if d.NeedsReconnect(err) {
		d.DiscardIdle(ctx)
	}
	return d.recover(ctx, err)
}

// ReadOnly runs f in a read-only transaction.
func (d *DB) ReadOnly(ctx context.Context, f func(*Tx) error) (err error) {
	defer func() { err = d.recover(ctx, err) }() // after the rollback
	tx, err := d.Pool.BeginTx(ctx, &sql.TxOptions{ReadOnly: true})
	if err != nil {
		return err
	}
	defer tx.Rollback() // there is nothing to commit
	if d.setup != "" {
		if _, err := tx.ExecContext(ctx, d.setup); err != nil {
			return err
		}
	}
	return f(d.On(ctx, tx))
}

// Search runs reads that usually find no work. They rely on an earlier result of the Guard, which
// runs afterward if they have found some.
func (d *DB) Search(ctx context.Context, read func(context.Context) error, found func() bool) error {
	if d.Guard == nil {
		return read(ctx)
	}
	if err := read(dbserver.Trust(ctx, dbserver.TrustWhileIdle)); err != nil || !found() {
		return err
	}
	return d.guard(ctx)
}

// guard protects a write, so it ignores dbserver.Trust.
func (d *DB) guard(ctx context.Context) error {
	if d.Guard == nil {
		return nil
	}
	return d.Guard(dbserver.Trust(ctx, 0))
}

// writeAttempts limits the attempts of a transaction that has lock conflicts.
const writeAttempts = 10

// Write runs f in a transaction, and repeats it after a lock conflict. If the result of the commit
// is unknown, the error wraps storekit.ErrAmbiguous.
func (d *DB) Write(ctx context.Context, f func(*Tx) error) error {
	for attempt := 1; ; attempt++ {
		err := d.WriteOnce(ctx, f)
		if attempt == writeAttempts || !d.IsLockConflict(err) && !isRepeatable(err) {
			return d.Explain(err)
		}
		if !ctxtime.Sleep(ctx, rand.N(time.Duration(attempt)*5*time.Millisecond)) {
			return d.Explain(err)
		}
	}
}

// WriteOnce is Write without retries and hints.
func (d *DB) WriteOnce(ctx context.Context, f func(*Tx) error) error {
	return d.recover(ctx, d.transact(ctx, f))
}

func (d *DB) transact(ctx context.Context, f func(*Tx) error) (err error) {
	if err := d.guard(ctx); err != nil {
		return err
	}
	unlock, err := d.LockWriter(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	conn, err := d.Pool.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // the commit reports the result
	defer func() {     // after the rollback
		if d.NeedsReconnect(err) {
			DiscardConn(conn)
			d.DiscardIdle(ctx)
		}
	}()
	tx, err := conn.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // has no effect after the commit
	if d.setup != "" {
		if _, err := tx.ExecContext(ctx, d.setup); err != nil {
			return err
		}
	}
	if err := f(d.On(ctx, tx)); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil { // from here on, a timeout can interrupt the commit itself
		return err
	}
	if err = tx.Commit(); err != nil {
		DiscardConn(conn) // SQLite keeps a transaction open if its commit fails
	}
	if err == nil || d.errs.Answered(err) {
		return err
	}
	return fmt.Errorf("%w: %w", storekit.ErrAmbiguous, err)
}

// LockWriter waits until no other transaction of this process writes to SQLite, which allows one
// writer and makes the others poll. For other databases, it returns at once.
func (d *DB) LockWriter(ctx context.Context) (unlock func(), err error) {
	if d.writer == nil {
		return func() {}, nil
	}
	select {
	case d.writer <- struct{}{}:
		return func() { <-d.writer }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// DiscardConn closes a connection instead of returning it to its pool. The connection must have no
// open transaction.
func DiscardConn(c *sql.Conn) {
	_ = c.Raw(func(any) error { return driver.ErrBadConn }) // returns that error
}

// DiscardIdle closes the idle connections of d and its siblings. A connection that is used only
// for reading would otherwise stay connected to a former primary.
func (d *DB) DiscardIdle(ctx context.Context) {
	if c := connpool.Of(d.Pool); c != nil {
		c.Reset()
	}
	for _, pool := range *d.pools {
		for n := pool.Stats().Idle; n > 0 && pool.Stats().Idle > 0; n-- {
			c, err := pool.Conn(ctx)
			if err != nil {
				break
			}
			DiscardConn(c)
		}
	}
}
