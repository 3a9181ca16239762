package logstore

import (
	"context"
	"database/sql"
	"fmt"
)

// reader binds queries for a Reader and explains its errors.
type reader struct {
	from    Reader
	dialect *dialect
	explain func(error) error
}

func (r *reader) query(ctx context.Context, scan func(*sql.Rows) (more bool, err error), query string, args ...any) error {
	query, args = r.dialect.bind(query, args)
	return r.explain(r.from.Query(ctx, scan, query, args...))
}

func (r *reader) row(ctx context.Context, dest []any, query string, args ...any) error {
	query, args = r.dialect.bind(query, args)
	return r.explain(r.from.Row(ctx, dest, query, args...))
}

// database runs the statements of this package on a Backend.
type database struct {
	reader
	control reader
	backend Backend
	cfg     Config
}

func newDatabase(backend Backend, cfg Config) *database {
	d := dialectOf(cfg.Dialect)
	return &database{
		reader:  reader{backend.Reader(), d, backend.Explain},
		control: reader{backend.Control(), d, backend.Explain},
		backend: backend,
		cfg:     cfg,
	}
}

// errorf is fmt.Errorf with the name of the public package as a prefix.
func (db *database) errorf(format string, args ...any) error {
	return fmt.Errorf("%s: %w", db.cfg.Name, fmt.Errorf(format, args...))
}

// time returns the database's time in microseconds since 1970.
func (db *database) time(ctx context.Context) (int64, error) {
	now, err := db.backend.Now(ctx)
	return now, db.explain(err)
}

func (db *database) checkSource(ctx context.Context) error { return db.backend.CheckSource(ctx) }

// write runs f in a transaction that excludes the writes of all leases and all other calls of
// write. It can call f again after a rollback.
func (db *database) write(ctx context.Context, f func(*tx) error) error {
	return db.writeUnlocked(ctx, f)
}

// writeUnlocked is write for a transaction that needs no exclusion.
func (db *database) writeUnlocked(ctx context.Context, f func(*tx) error) error {
	return db.backend.Write(ctx, db.inTx(ctx, f))
}

// writeControl is writeUnlocked on the connection for renewals.
func (db *database) writeControl(ctx context.Context, f func(*tx) error) error {
	return db.backend.WriteControl(ctx, db.inTx(ctx, f))
}

func (db *database) inTx(ctx context.Context, f func(*tx) error) func(Tx) error {
	return func(t Tx) error {
		return f(&tx{ctx: context.WithoutCancel(ctx), in: t, dialect: db.dialect, now: t.Now()})
	}
}

// tx binds statements for a Tx.
type tx struct {
	ctx     context.Context
	in      Tx
	dialect *dialect
	now     int64 // microseconds since 1970, by the database's clock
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
