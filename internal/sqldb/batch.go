package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/outrider-dev/outrider/internal/storekit"
)

// Pipeline runs statements as one transaction, in one round trip. rowstore.Config documents it.
type Pipeline = func(ctx context.Context, conn *sql.Conn, statements []string, args [][]any) error

// An asserter is a Dialect that can make a transaction fail. SQLite has no round trips to save.
type asserter interface {
	// assertion is a statement that fails unless a condition is true.
	assertion(condition string) string
	// assertAffected adds a write to a Batch, which fails unless it matches n rows.
	assertAffected(b *Batch, statement string, args []any, n int)
}

var _, _ asserter = postgres{}, mysql{}

// A Batch is a transaction whose statements are all known before the first one runs. In place of
// each result that the code depends on, it has an assertion that makes the server roll it back.
type Batch struct {
	db         *DB
	dialect    asserter
	statements []string
	args       [][]any
	needsReply bool
}

// Pipelined reports whether the DB can send a Batch. In a cluster it cannot: if another node aborts the
// transaction, Galera can omit the error within a multi-statement query, and commit each remaining statement.
func (d *DB) Pipelined() bool { return d.pipeline != nil && !d.Server.MultiPrimary() }

// Record calls f with a Tx that collects statements instead of running them. In it, Exec returns -1,
// and Expect and Holds return true. Record returns nil if the DB has no Pipeline, or if f fails or
// reads a result. The caller then passes the same f to Write.
func (d *DB) Record(ctx context.Context, f func(*Tx) error) *Batch {
	dialect, ok := d.Dialect.(asserter)
	if !ok || !d.Pipelined() {
		return nil
	}
	b := &Batch{db: d, dialect: dialect}
	t := d.On(ctx, recording{b})
	if t.batch = b; f(t) != nil || b.needsReply {
		return nil
	}
	return b
}

func (b *Batch) add(statement string, args []any) {
	b.statements, b.args = append(b.statements, statement), append(b.args, args)
}

// Send runs and commits the statements. If they may have reached the server, an error wraps
// storekit.ErrAmbiguous. Unlike a lost COMMIT, a Batch that is still in transit holds no locks.
func (b *Batch) Send(ctx context.Context) error {
	d := b.db
	if err := d.guard(ctx); err != nil {
		return err
	}
	conn, err := d.Pool.Conn(ctx)
	if err != nil {
		return d.Explain(err)
	}
	defer conn.Close() //nolint:errcheck // the pipeline reports the result
	return b.SendOn(ctx, conn)
}

// SendOn is Send on a connection that the caller manages.
func (b *Batch) SendOn(ctx context.Context, conn *sql.Conn) error {
	d := b.db
	for i, statement := range b.statements {
		b.statements[i] = d.Bind(statement)
	}
	err := d.pipeline(ctx, conn, b.statements, b.args)
	if err == nil {
		return nil
	}
	if d.NeedsReconnect(err) {
		DiscardConn(conn)
		d.DiscardIdle(ctx)
	}
	return fmt.Errorf("%w: %w", storekit.ErrAmbiguous, d.Explain(err))
}

// Batched reports whether the Tx records a Batch.
func (t *Tx) Batched() bool { return t.batch != nil }

// Expect calls f, and reports whether its statements matched n rows. In a Batch, f must call Exec once.
// In WritePipelined, each of its statements takes a round trip.
func (t *Tx) Expect(n int, f func() error) (bool, error) {
	b := t.batch
	if b == nil {
		before, queue := t.Affected, t.pipeline
		t.pipeline = nil
		err := f()
		t.pipeline = queue
		return t.Affected-before == int64(n), err
	}
	last := len(b.statements)
	if err := f(); err != nil {
		return false, err
	}
	if len(b.statements) != last+1 {
		b.needsReply = true
		return false, errNeedsReply
	}
	statement, args := b.statements[last], b.args[last]
	b.statements, b.args = b.statements[:last], b.args[:last]
	b.dialect.assertAffected(b, statement, args, n)
	return true, nil
}

// Holds reports whether a condition is true.
func (t *Tx) Holds(condition string, args ...any) (holds bool, err error) {
	if t.batch != nil {
		t.batch.add(t.batch.dialect.assertion(condition), args)
		return true, nil
	}
	err = t.Row([]any{&holds}, `select case when `+condition+` then 1 else 0 end`, args...)
	return holds, err
}

var errNeedsReply = errors.New("a batch cannot return the result of a statement")

// recording is the Conn of a Tx that records a Batch. Any use of it ends the recording.
type recording struct{ b *Batch }

func (r recording) ExecContext(context.Context, string, ...any) (sql.Result, error) {
	r.b.needsReply = true
	return nil, errNeedsReply
}

func (r recording) QueryContext(context.Context, string, ...any) (*sql.Rows, error) {
	r.b.needsReply = true
	return nil, errNeedsReply
}

// QueryRowContext cancels the query in advance, because only database/sql can create a failed Row.
func (r recording) QueryRowContext(ctx context.Context, query string, _ ...any) *sql.Row {
	r.b.needsReply = true
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	return r.b.db.Pool.QueryRowContext(ctx, query)
}
