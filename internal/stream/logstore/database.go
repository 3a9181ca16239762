package logstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit"
)

// reader binds queries for a Reader and explains its errors.
type reader struct {
	from    Reader
	dialect *dialect
	explain func(error) error
}

func (r *reader) query(ctx context.Context, scan func(*sql.Rows) (more bool, err error), query string, args ...any) error {
	query, args = r.dialect.bind(query, args)
	return r.explain(r.within(ctx).Query(ctx, scan, query, args...))
}

func (r *reader) row(ctx context.Context, dest []any, query string, args ...any) error {
	query, args = r.dialect.bind(query, args)
	return r.explain(r.within(ctx).Row(ctx, dest, query, args...))
}

// txKey is the key of the Tx in a result of tx.bind.
type txKey struct{}

// within returns the transaction of ctx, if it has one.
func (r *reader) within(ctx context.Context) Reader {
	if in, ok := ctx.Value(txKey{}).(Tx); ok {
		return txReader{in}
	}
	return r.from
}

// txReader implements Reader.
type txReader struct{ in Tx }

var errEnough = errors.New("no more rows are needed")

func (r txReader) Query(_ context.Context, scan func(*sql.Rows) (bool, error), query string, args ...any) error {
	err := r.in.Rows(func(rows *sql.Rows) error {
		more, err := scan(rows)
		if err == nil && !more {
			return errEnough
		}
		return err
	}, query, args...)
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

func (r txReader) Row(_ context.Context, dest []any, query string, args ...any) error {
	return r.in.Row(dest, query, args...)
}

// database runs the statements of this package on a Backend.
type database struct {
	reader
	control reader
	backend Backend
	cfg     Config
	log     eventLog
	number  atomic.Int64 // see rowid.Derive; 0 on SQLite, and before the first relay has joined
}

func newDatabase(backend Backend, cfg Config) *database {
	d := &dialect{cfg.Dialect}
	db := &database{
		reader:  reader{backend.Reader(), d, backend.Explain},
		control: reader{backend.Control(), d, backend.Explain},
		backend: backend,
		cfg:     cfg,
	}
	if db.log = (rowIDLog{db}); cfg.Order != nil {
		db.log = &sequencedLog{db: db, order: cfg.Order}
	}
	return db
}

// errorf is fmt.Errorf with the name of the public package as a prefix.
func (db *database) errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %w", db.cfg.Name, fmt.Errorf(format, args...))
}

// time returns the database's time in microseconds since 1970.
func (db *database) time(ctx context.Context) (int64, error) {
	if in, ok := ctx.Value(txKey{}).(Tx); ok {
		now, err := in.Now()
		return now, db.explain(err)
	}
	now, err := db.backend.Now(ctx)
	return now, db.explain(err)
}

func (db *database) checkSource(ctx context.Context) error { return db.backend.CheckSource(ctx) }

// checkIDs runs the FileGuard, if there is one, after a lease has read rows.
func (db *database) checkIDs(ctx context.Context, rows []row) error {
	guard := db.cfg.Guard
	if guard == nil {
		return nil
	}
	if err := guard.CheckIDs(ctx); err != nil {
		return err
	}
	if n := len(rows); n > 0 {
		guard.Observe(rows[n-1].id, rows[n-1].rec.ID)
	}
	return nil
}

// clock returns the current time as the argument of a query. On MySQL, it costs no round trip.
func (db *database) clock(ctx context.Context) (instant, error) {
	if db.dialect.kind == outrider.MySQL {
		return instant{relative: true}, nil
	}
	now, err := db.time(ctx)
	return instant{micros: now}, err
}

// write runs f in a transaction that excludes the writes of all leases and all other calls of
// write. It can call f again after a rollback.
func (db *database) write(ctx context.Context, f func(*tx) error) error {
	return db.backend.Write(ctx, db.inTx(ctx, func(t *tx) error {
		if t.dialect.kind == outrider.MySQL {
			if err := t.queue(`select count(*) into @outrider_locked ` + outboxLock); err != nil {
				return err
			}
			// A lease that is split off meanwhile has a higher ID than its locked parent, so the scan finds it.
			if err := t.queue(`select count(*) into @outrider_locked from {leases} force index (primary) for update`); err != nil {
				return err
			}
		}
		return t.withTime(f)
	}))
}

// outboxLock locks a row that exists as soon as the outbox has a destination.
const outboxLock = `from outbox_sources where source = 'outbox_events' for update`

// writeExclusive is write for a transaction that need not exclude the writes of leases. On MySQL,
// relays therefore continue to deliver.
func (db *database) writeExclusive(ctx context.Context, f func(*tx) error) error {
	return db.writeUnlocked(ctx, func(t *tx) error {
		if t.dialect.kind == outrider.MySQL {
			if err := t.row([]any{new(int)}, `select count(*) `+outboxLock); err != nil {
				return err
			}
		}
		return f(t)
	})
}

// writeUnlocked is write for a transaction that needs no exclusion.
func (db *database) writeUnlocked(ctx context.Context, f func(*tx) error) error {
	return db.backend.Write(ctx, db.inTx(ctx, func(t *tx) error { return t.withTime(f) }))
}

// send is writeUnlocked for a function that uses tx.after instead of tx.now. If it only queues
// statements, MySQL needs one round trip.
func (db *database) send(ctx context.Context, f func(*tx) error) error {
	return db.backend.Write(ctx, db.inTx(ctx, f))
}

// sendControl is send on the connection for renewals.
func (db *database) sendControl(ctx context.Context, f func(*tx) error) error {
	return db.backend.WriteControl(ctx, db.inTx(ctx, f))
}

func (db *database) inTx(ctx context.Context, f func(*tx) error) func(Tx) error {
	return func(in Tx) error {
		t := &tx{ctx: ctx, in: in, dialect: db.dialect}
		if t.dialect.kind == outrider.MySQL {
			t.ctx = t.bind(ctx)
			return f(t)
		}
		t.ctx = context.WithoutCancel(ctx) // SQLite completes a transaction that has begun
		return t.withTime(f)
	}
}

// tx binds statements for a Tx.
type tx struct {
	ctx     context.Context
	in      Tx
	dialect *dialect
	now     int64 // microseconds since 1970, by the database's clock
}

// bind returns the context for all queries while t is open, as t.ctx is. On MySQL they run inside t,
// because a full pool has no second connection.
func (t *tx) bind(ctx context.Context) context.Context {
	if t.dialect.kind != outrider.MySQL {
		return ctx
	}
	return context.WithValue(ctx, txKey{}, t.in)
}

// exec runs a statement and returns the number of rows that it matched.
func (t *tx) exec(query string, args ...any) (int64, error) {
	query, args = t.dialect.bind(query, args)
	return t.in.Exec(query, args...)
}

func (t *tx) row(dest []any, query string, args ...any) error {
	query, args = t.dialect.bind(query, args)
	return t.in.Row(dest, query, args...)
}

func (t *tx) rows(scan func(*sql.Rows) error, query string, args ...any) error {
	query, args = t.dialect.bind(query, args)
	return t.in.Rows(scan, query, args...)
}

func (t *tx) conn() *sql.Conn { return t.in.Conn() }

// queue is exec for a statement whose result is not needed. See Tx.Queue.
func (t *tx) queue(query string, args ...any) error {
	query, args = t.dialect.bind(query, args)
	return t.in.Queue(query, args...)
}

// require is queue, but fails the transaction with store.ErrFenced unless one row matches.
func (t *tx) require(query string, args ...any) error {
	query, args = t.dialect.bind(query, args)
	return t.in.Require(query, args...)
}

// withTime sets now and calls f.
func (t *tx) withTime(f func(*tx) error) (err error) {
	if t.now, err = t.in.Now(); err != nil {
		return err
	}
	return f(t)
}

// after returns the database's time plus a duration, as the argument of a statement.
func (t *tx) after(d time.Duration) instant {
	if t.dialect.kind == outrider.MySQL {
		return instant{micros: storekit.CeilMicros(d), relative: true}
	}
	return instant{micros: t.now + storekit.CeilMicros(d)}
}
