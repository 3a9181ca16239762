package mystream

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/connpool"
	"github.com/outrider-dev/outrider/internal/stream/logstore"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

// backend implements logstore.Backend.
type backend struct {
	cfg       Config
	db        *sqldb.DB
	sequencer *myorder.Sequencer
	opened    time.Time
}

func (b *backend) Reader() logstore.Reader  { return reader{read: b.read} }
func (b *backend) Control() logstore.Reader { return b.Reader() } // renewals read through namedLock

func (b *backend) read(ctx context.Context, f func(*sqldb.Tx) error) error {
	return sqldb.Repeat(func() error { return b.db.Read(ctx, f) }) // MySQL refuses a hint before it returns rows
}

func (b *backend) WriteControl(ctx context.Context, f func(logstore.Tx) error) error {
	return b.Write(connpool.As(ctx, connpool.Renewal), f)
}

// retryPeriod limits the repetition of a transaction after deadlocks. A lock timeout takes longer.
const retryPeriod = 5 * time.Second

func (b *backend) Write(ctx context.Context, f func(logstore.Tx) error) error {
	began := time.Now()
	for backoff := 5 * time.Millisecond; ; backoff += 5 * time.Millisecond {
		err := sqldb.Repeat(func() error { return b.writeOnce(ctx, f) })
		if !b.db.IsLockConflict(err) || time.Since(began) > ctxtime.Limit(retryPeriod) || !ctxtime.Sleep(ctx, rand.N(backoff)) {
			return b.db.Explain(err)
		}
	}
}

func (b *backend) writeOnce(ctx context.Context, f func(logstore.Tx) error) error {
	conn, err := b.db.Pool.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // the commit reports the result
	t := &tx{ctx: ctx, db: b.db, conn: conn, send: b.cfg.Send}
	err = t.run(f)
	b.db.ObserveHints(ctx, err)
	return err
}

func (b *backend) Now(ctx context.Context) (now int64, err error) {
	err = b.Reader().Row(ctx, []any{&now}, `select `+sqldb.MySQLNow)
	return now, err
}

func (b *backend) Elapsed() time.Duration { return time.Since(b.opened) }

func (b *backend) CheckSource(ctx context.Context) error {
	if err := b.sequencer.Check(ctx); err != nil {
		return fmt.Errorf("mystore: %w", err)
	}
	return nil
}

// Storage returns the server's estimate for the table of events.
func (b *backend) Storage(ctx context.Context) (s store.Storage, err error) {
	err = b.Reader().Row(ctx, []any{&s.Bytes}, `
		select cast(coalesce(sum(data_length + index_length), 0) as signed) from information_schema.tables
		where table_schema = database() and table_name = 'outbox_events'`)
	return s, b.Explain(err)
}

func (b *backend) Explain(err error) error       { return b.db.Explain(err) }
func (b *backend) IsLockConflict(err error) bool { return b.db.IsLockConflict(err) }

// reader implements logstore.Reader.
type reader struct {
	read func(context.Context, func(*sqldb.Tx) error) error
}

func (r reader) Query(ctx context.Context, scan func(*sql.Rows) (bool, error), query string, args ...any) error {
	return r.read(ctx, func(t *sqldb.Tx) error {
		rows, err := t.Conn.QueryContext(t.Ctx, t.DB.CurrentHints(query), args...)
		if err != nil {
			return err
		}
		defer rows.Close() // Err reports any failure
		for rows.Next() {
			if more, err := scan(rows); err != nil || !more {
				return err
			}
		}
		return rows.Err()
	})
}

func (r reader) Row(ctx context.Context, dest []any, query string, args ...any) error {
	return r.read(ctx, func(t *sqldb.Tx) error {
		return t.Conn.QueryRowContext(t.Ctx, t.DB.CurrentHints(query), args...).Scan(dest...)
	})
}
