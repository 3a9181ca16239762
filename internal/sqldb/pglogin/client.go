package pglogin

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
)

// Client gives a connpool.Client the interface of pgx. Each call holds its connection until its
// result has been read or closed.
type Client struct {
	*connpool.Client
	execMode execMode
}

// NewClient returns a Client of a result of NewPool.
func NewClient(pool *connpool.Pool, class connpool.Class, u Usage) *Client {
	return &Client{pool.Client(class, u.Session()), execMode(u.ExecMode)}
}

// execMode is Usage.ExecMode.
type execMode pgx.QueryExecMode

func (m execMode) before(args []any) []any {
	if m == 0 {
		return args
	}
	return append([]any{pgx.QueryExecMode(m)}, args...)
}

// Conn is a borrowed connection. It ignores Usage.ExecMode.
type Conn struct {
	*pgx.Conn
	lease *connpool.Lease
}

// Release returns the connection to its pool, or closes it if it is dedicated or in a transaction.
func (c *Conn) Release() { c.lease.Release() }

// Acquire borrows a connection.
func (c *Client) Acquire(ctx context.Context) (*Conn, error) {
	lease, err := c.Client.Acquire(ctx)
	if err != nil {
		return nil, err
	}
	conn, err := Underlying(lease.Conn)
	if err != nil {
		lease.Release()
		return nil, err
	}
	return &Conn{conn, lease}, nil
}

// Exec is pgx.Conn.Exec.
func (c *Client) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	conn, err := c.Acquire(ctx)
	if err != nil {
		return pgconn.CommandTag{}, err
	}
	defer conn.Release()
	return conn.Exec(ctx, sql, c.execMode.before(args)...)
}

// Query is pgx.Conn.Query.
func (c *Client) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	conn, err := c.Acquire(ctx)
	if err != nil {
		return pgx.FailedBatchResults(&pgx.Batch{}, err).Query() // the rows report the error too
	}
	result, err := conn.Query(ctx, sql, c.execMode.before(args)...)
	if err != nil {
		conn.Release()
		return result, err
	}
	return &rows{result, conn}, nil
}

type rows struct {
	pgx.Rows
	conn *Conn
}

func (r *rows) Next() bool {
	more := r.Rows.Next()
	if !more {
		r.conn.Release()
	}
	return more
}

func (r *rows) Close() {
	r.Rows.Close()
	r.conn.Release()
}

// QueryRow is pgx.Conn.QueryRow, except that the query runs when Scan is called.
func (c *Client) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	return scanFunc(func(dest ...any) error {
		conn, err := c.Acquire(ctx)
		if err != nil {
			return err
		}
		defer conn.Release()
		return conn.QueryRow(ctx, sql, c.execMode.before(args)...).Scan(dest...)
	})
}

type scanFunc func(dest ...any) error

func (f scanFunc) Scan(dest ...any) error { return f(dest...) }

// SendBatch is pgx.Conn.SendBatch.
func (c *Client) SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults {
	conn, err := c.Acquire(ctx)
	if err != nil {
		return pgx.FailedBatchResults(b, err)
	}
	return batchResults{conn.SendBatch(ctx, b), conn}
}

type batchResults struct {
	pgx.BatchResults
	conn *Conn
}

func (r batchResults) Close() error {
	defer r.conn.Release()
	return r.BatchResults.Close()
}

// BeginTx is pgx.Conn.BeginTx.
func (c *Client) BeginTx(ctx context.Context, options pgx.TxOptions) (pgx.Tx, error) {
	conn, err := c.Acquire(ctx)
	if err != nil {
		return nil, err
	}
	begun, err := conn.BeginTx(ctx, options)
	if err != nil {
		conn.Release()
		return nil, err
	}
	return tx{begun, conn, c.execMode}, nil
}

type tx struct {
	pgx.Tx
	conn     *Conn
	execMode execMode
}

func (t tx) Commit(ctx context.Context) error {
	defer t.conn.Release()
	return t.Tx.Commit(ctx)
}

func (t tx) Rollback(ctx context.Context) error {
	defer t.conn.Release()
	return t.Tx.Rollback(ctx)
}

func (t tx) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	return t.Tx.Exec(ctx, sql, t.execMode.before(args)...)
}

func (t tx) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	return t.Tx.Query(ctx, sql, t.execMode.before(args)...)
}

func (t tx) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	return t.Tx.QueryRow(ctx, sql, t.execMode.before(args)...)
}
