package sqlitestore

import (
	"context"
	"database/sql"
	"time"

	"github.com/outrider-dev/outrider/internal/stream/logstore"
	"github.com/outrider-dev/outrider/store"
)

// backend implements logstore.Backend and logstore.FileGuard.
// SQLite has one writer at a time, so the position of an
// event is its row ID, and every transaction excludes all others.
type backend struct{ db *database }

func (b backend) Reader() logstore.Reader  { return engineReader{b.db.reader} }
func (b backend) Control() logstore.Reader { return engineReader{b.db.aside} }

func (b backend) Write(ctx context.Context, f func(logstore.Tx) error) error {
	return b.db.write(ctx, b.db.writer, func(t *tx) error { return f(engineTx{t}) })
}

func (b backend) WriteControl(ctx context.Context, f func(logstore.Tx) error) error {
	return b.db.write(ctx, b.db.renewer, func(t *tx) error { return f(engineTx{t}) })
}

func (b backend) Now(ctx context.Context) (int64, error) { return b.db.time(ctx, b.db.aside) }
func (b backend) Elapsed() time.Duration                 { return b.db.since() }

func (b backend) CheckSource(ctx context.Context) error { return b.db.checkSource(ctx) }
func (b backend) CheckIDs(ctx context.Context) error    { return b.db.checkIDs(ctx) }
func (b backend) CheckFile() error                      { return b.db.sameFile() }
func (b backend) Observe(id int64, eventID string)      { b.db.source.read(id, eventID) }

// Storage returns the size of the whole file. Measuring only the outbox would read every page.
func (b backend) Storage(ctx context.Context) (store.Storage, error) {
	var pages, size int64
	err := b.db.row(ctx, []any{&pages, &size}, `select page_count, page_size from pragma_page_count(), pragma_page_size()`)
	return store.Storage{Bytes: pages * size}, explain(err)
}

func (backend) Explain(err error) error       { return explain(err) }
func (backend) IsLockConflict(err error) bool { return isBusy(err) }

// engineReader implements logstore.Reader.
type engineReader struct{ r *reader }

func (e engineReader) Query(ctx context.Context, scan func(*sql.Rows) (bool, error), query string, args ...any) error {
	return e.r.query(ctx, scan, query, args...)
}

func (e engineReader) Row(ctx context.Context, dest []any, query string, args ...any) error {
	return e.r.row(ctx, dest, query, args...)
}

// engineTx implements logstore.Tx.
type engineTx struct{ t *tx }

func (e engineTx) Exec(query string, args ...any) (int64, error) { return e.t.exec(query, args...) }

func (e engineTx) Queue(query string, args ...any) error {
	_, err := e.t.exec(query, args...)
	return err
}

func (e engineTx) Require(query string, args ...any) error {
	n, err := e.t.exec(query, args...)
	if err == nil && n != 1 {
		return store.ErrFenced
	}
	return err
}

func (e engineTx) Row(dest []any, query string, args ...any) error {
	return e.t.row(dest, query, args...)
}

func (e engineTx) Rows(scan func(*sql.Rows) error, query string, args ...any) error {
	return e.t.rows(scan, query, args...)
}

func (e engineTx) Now() (int64, error) { return e.t.now, nil }
func (e engineTx) Conn() *sql.Conn     { return e.t.w.conn }
