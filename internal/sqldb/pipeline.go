package sqldb

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	// maxQueuedBytes keeps a request far below MySQL's max_allowed_packet.
	maxQueuedBytes = 1 << 20
	// commitGrace is how long a canceled transaction still waits for the response to its COMMIT.
	commitGrace = time.Second
)

// Statement is one of several statements that share a round trip. A pool's PostgreSQL connection
// accepts a []Statement as the only argument of a query, and returns a result set for each read.
type Statement struct {
	Query string
	Args  []any
	// Scan is called for each row. It is nil unless the statement is a read.
	Scan func(*sql.Rows) error
}

// ErrNotPipelined reports that WritePipelined has changed nothing, and that the caller must use Write.
var ErrNotPipelined = errors.New("the transaction must be repeated without a pipeline")

// WritePipelined runs f in a transaction that sends nothing until f needs a result. BEGIN, writes and
// the reads of Tx.Queue are sent with the next query, or with COMMIT. Tx.Exec therefore returns -1.
//
// An error of the server cannot be attributed to a call, so the result is then ErrNotPipelined, as it
// is if the DB has no pipeline. If the result of the commit is unknown, the error wraps storekit.ErrAmbiguous.
func (d *DB) WritePipelined(ctx context.Context, f func(*Tx) error) error {
	if !d.Pipelined() || connpool.Of(d.Pool) == nil {
		return ErrNotPipelined
	}
	if err := d.guard(ctx); err != nil {
		return d.Explain(err)
	}
	conn, err := d.Pool.Conn(ctx)
	if err != nil {
		return d.Explain(err)
	}
	defer conn.Close() //nolint:errcheck // the commit reports the result
	p := &pipeline{db: d, conn: conn, queue: []Statement{{Query: `begin`}}}
	defer p.rollback(ctx)
	t := d.On(ctx, p)
	t.pipeline = p
	err = f(t)
	if err = cmp.Or(p.err, err, ctx.Err()); err == nil {
		return d.Explain(p.commit(ctx))
	}
	if d.IsServerError(err) || IsDataError(err) {
		return ErrNotPipelined
	}
	return d.Explain(err)
}

// Pipelined reports whether the Tx belongs to WritePipelined.
func (t *Tx) Pipelined() bool { return t.pipeline != nil }

// Queue is like Rows, but scan may not be called until the next query, Flush, or the end of the
// transaction. scan must not use the Tx.
func (t *Tx) Queue(scan func(*sql.Rows) error, query string, args ...any) error {
	if t.pipeline == nil {
		return t.Rows(scan, query, args...)
	}
	if scan == nil {
		scan = func(*sql.Rows) error { return nil }
	}
	return t.pipeline.add(t.Ctx, Statement{query, args, scan})
}

// Flush waits for the results of Queue. It takes no round trip if they have all arrived.
func (t *Tx) Flush() error {
	if t.pipeline == nil || t.pipeline.reads == 0 && t.pipeline.err == nil {
		return nil
	}
	return t.pipeline.flush(t.Ctx)
}

// pipeline has the unsent statements of a transaction. As a Conn, it sends them before each call.
type pipeline struct {
	db   *DB
	conn *sql.Conn

	queue        []Statement
	reads, bytes int // in queue

	err       error // the first error, after which nothing is sent
	committed bool
}

// errPipelineFailed hides the cause from the caller of a statement, because another one may be at fault.
var errPipelineFailed = errors.New("a statement of the pipeline has failed")

func (p *pipeline) add(ctx context.Context, s Statement) error {
	s.Query = p.db.Bind(s.Query)
	p.queue = append(p.queue, s)
	p.bytes += len(s.Query)
	for _, arg := range s.Args {
		if text, ok := arg.(string); ok {
			p.bytes += len(text)
		}
	}
	if s.Scan != nil {
		p.reads++
	}
	if p.bytes > maxQueuedBytes {
		return p.flush(ctx)
	}
	return nil
}

func (p *pipeline) flush(ctx context.Context) error {
	if p.err == nil && len(p.queue) > 0 {
		p.err = p.send(ctx, p.queue)
	}
	p.queue, p.reads, p.bytes = nil, 0, 0
	if p.err != nil {
		return errPipelineFailed
	}
	return nil
}

func (p *pipeline) send(ctx context.Context, statements []Statement) error {
	query, args := ``, []any{statements}
	if p.db.Kind() == outrider.MySQL {
		if statements[len(statements)-1].Scan == nil { // only a result set shows that the statements before it have run
			statements = append(statements, Statement{Query: `select 1`, Scan: func(*sql.Rows) error { return nil }})
		}
		query, args = join(statements)
	}
	rows, err := p.conn.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close() // Err reports any failure
	first := true
	for _, s := range statements {
		if s.Scan == nil {
			continue
		}
		if !first {
			rows.NextResultSet() // a failure leaves no columns
		}
		first = false
		if columns, _ := rows.Columns(); len(columns) == 0 {
			return cmp.Or(rows.Err(), fmt.Errorf("the server did not answer each of %d statements", len(statements)))
		}
		if err := scanAll(rows, s.Scan); err != nil {
			return err
		}
	}
	return nil
}

// join returns a multi-statement query.
func join(statements []Statement) (query string, args []any) {
	queries := make([]string, len(statements))
	for i, s := range statements {
		queries[i], args = s.Query, append(args, s.Args...)
	}
	return strings.Join(queries, `; `), args
}

func (p *pipeline) commit(ctx context.Context) error {
	waiting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		ctxtime.Sleep(waiting, commitGrace)
		cancel()
	})()
	p.queue = append(p.queue, Statement{Query: `commit`})
	p.committed = p.flush(waiting) == nil
	switch d, err := p.db, p.err; {
	case p.committed:
		return nil
	case IsDataError(err), IsStatementError(err), d.IsRefusal(err), d.IsLockConflict(err):
		return ErrNotPipelined
	default: // a COMMIT that was canceled, or whose session was terminated, can still take effect
		return fmt.Errorf("%w: %w", storekit.ErrAmbiguous, cmp.Or(ctx.Err(), err))
	}
}

// rollback ends the transaction unless it has committed.
func (p *pipeline) rollback(ctx context.Context) {
	if p.committed {
		return
	}
	if p.db.NeedsReconnect(p.err) {
		DiscardConn(p.conn)
		p.db.DiscardIdle(ctx)
	} else if _, err := p.conn.ExecContext(ctx, `rollback`); err != nil {
		DiscardConn(p.conn)
	}
}

func (p *pipeline) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return p.conn.ExecContext(p.flushed(ctx), query, args...)
}

func (p *pipeline) QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	return p.conn.QueryContext(p.flushed(ctx), query, args...)
}

func (p *pipeline) QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row {
	return p.conn.QueryRowContext(p.flushed(ctx), query, args...)
}

// flushed sends the queue. After a failure it returns a canceled context, with which a driver sends nothing.
func (p *pipeline) flushed(ctx context.Context) context.Context {
	if p.flush(ctx) == nil {
		return ctx
	}
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	return ctx
}
