// Package opsdb reads and writes the tables of the migration set "ops". All times
// come from the database's clock.
package opsdb

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

const (
	// MaxName is the longest job or owner name, in bytes.
	MaxName = 255
	// maxText is the longest stored error or reason, in bytes.
	maxText = 2000
	// timeout bounds a call, so that a lock or a dead connection cannot stall a job.
	timeout = 30 * time.Second
)

var fragments = map[outrider.Dialect]*strings.Replacer{
	outrider.Postgres: strings.NewReplacer(
		"{now}", sqldb.PostgresClock,
		"{greatest}", `greatest`,
		"{unless job exists}", `on conflict do nothing`,
		"{seconds ago}", `now() - ?::bigint * interval '1 second'`),
	outrider.MySQL: strings.NewReplacer(
		"{now}", sqldb.MySQLNow,
		"{greatest}", `greatest`,
		"{unless job exists}", `on duplicate key update job = job`,
		"{seconds ago}", `current_timestamp(6) - interval ? second`),
	outrider.SQLite: strings.NewReplacer(
		"{now}", sqldb.SQLiteNow,
		"{greatest}", `max`,
		"{unless job exists}", `on conflict do nothing`,
		"{seconds ago}", `cast((julianday('now') - 2440587.5 - ? / 86400.0) * 86400000000 as integer)`),
}

// DB is a database with the ops tables.
type DB struct {
	db      *sql.DB
	dialect outrider.Dialect
}

// New wraps db without querying it.
func New(db *sql.DB, d outrider.Dialect) (*DB, error) {
	if fragments[d] == nil {
		return nil, fmt.Errorf("%s is not supported", d)
	}
	return &DB{db: db, dialect: d}, nil
}

// render translates the {fragments} and ? placeholders of a statement.
func (d *DB) render(query string) string {
	return sqldb.Rebind(d.dialect, fragments[d.dialect].Replace(query))
}

// exec returns the number of affected rows.
func (d *DB) exec(ctx context.Context, tx outrider.Execer, query string, args ...any) (int64, error) {
	result, err := tx.ExecContext(ctx, d.render(query), args...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// Transact runs f in a transaction. Its first statement must be a write, because
// SQLite does not wait for the write lock after a read.
func (d *DB) Transact(ctx context.Context, f func(context.Context, *sql.Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var options sql.TxOptions
	if d.dialect != outrider.SQLite {
		options.Isolation = sql.LevelReadCommitted // no gap locks or serialization failures
	}
	tx, err := d.db.BeginTx(ctx, &options)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := f(ctx, tx); err != nil {
		return err
	}
	return tx.Commit()
}

// micros scans microseconds since 1970 into a time. 0 is the zero time.
type micros struct{ time *time.Time }

// Scan implements sql.Scanner.
func (m micros) Scan(value any) error {
	var n sql.NullInt64
	err := n.Scan(value)
	if n.Int64 != 0 {
		*m.time = time.UnixMicro(n.Int64).UTC()
	}
	return err
}

// storable shortens s and replaces the bytes that a text column rejects.
func storable(s string, limit int) string {
	return strings.ToValidUTF8(strings.ReplaceAll(s[:min(len(s), limit)], "\x00", "?"), "?")
}
