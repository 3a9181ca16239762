package opsdb

import (
	"context"
	"database/sql"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// database runs statements in one dialect.
type database struct {
	db      *sql.DB
	dialect outrider.Dialect
}

var fragments = map[outrider.Dialect]*strings.Replacer{
	outrider.Postgres: strings.NewReplacer(
		"{now}", sqldb.PostgresClock,
		"{greatest}", `greatest`,
		"{unless job exists}", `on conflict do nothing`,
		"{unless listener exists}", `on conflict do nothing`,
		"{seconds ago}", `now() - ?::bigint * interval '1 second'`),
	outrider.MySQL: strings.NewReplacer(
		"{now}", sqldb.MySQLNow,
		"{greatest}", `greatest`,
		"{unless job exists}", `on duplicate key update job = job`,
		"{unless listener exists}", `on duplicate key update version = version`,
		"{seconds ago}", `current_timestamp(6) - interval ? second`),
	outrider.SQLite: strings.NewReplacer(
		"{now}", sqldb.SQLiteNow,
		"{greatest}", `max`,
		"{unless job exists}", `on conflict do nothing`,
		"{unless listener exists}", `on conflict do nothing`,
		"{seconds ago}", `cast((julianday('now') - 2440587.5 - ? / 86400.0) * 86400000000 as integer)`),
}

// render translates the {fragments} and ? placeholders of a statement.
func (d *database) render(query string) string {
	return sqldb.Rebind(d.dialect, fragments[d.dialect].Replace(query))
}

// exec returns the number of affected rows.
func (d *database) exec(ctx context.Context, tx outrider.Execer, query string, args ...any) (int64, error) {
	result, err := tx.ExecContext(ctx, d.render(query), args...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// Transact runs f in a transaction. Its first statement must be a write, because
// SQLite does not wait for the write lock after a read. f must be repeatable: in a cluster,
// it can conflict with another node, even at COMMIT.
func (d *database) Transact(ctx context.Context, f func(context.Context, *sql.Tx) error) error {
	const attempts, mysqlDeadlock = 10, 1213
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for attempt := 1; ; attempt++ {
		err := d.transactOnce(ctx, f)
		conflict := sqldb.IsMySQLError(err, mysqlDeadlock) || sqldb.IsGroupConflict(err)
		if attempt == attempts || !conflict || !ctxtime.Sleep(ctx, rand.N(time.Duration(attempt)*20*time.Millisecond)) {
			return err
		}
	}
}

func (d *database) transactOnce(ctx context.Context, f func(context.Context, *sql.Tx) error) error {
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

// selectRows scans each row of a query into the columns of a new T.
func selectRows[T any](ctx context.Context, d *database, columns func(*T) []any, query string, args ...any) ([]T, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	rows, err := d.db.QueryContext(ctx, d.render(query), args...)
	if err != nil {
		return nil, err
	}
	return sqldb.Collect(rows, columns)
}

// selectIn runs a query that ends with "in" for chunks of IDs. It ignores empty and repeated
// IDs, and returns sql.ErrNoRows if another has no row.
func selectIn[T any](ctx context.Context, d *database, columns func(*T) []any, query string, ids []string, args ...any) (all []T, _ error) {
	ids = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(ids))), func(id string) bool { return id == "" })
	for chunk := range slices.Chunk(ids, maxList) {
		args := slices.Clone(args)
		list := inList(&args, chunk)
		rows, err := selectRows(ctx, d, columns, query+list, args...)
		if err != nil {
			return nil, err
		} else if len(rows) < len(chunk) {
			return nil, sql.ErrNoRows
		}
		all = append(all, rows...)
	}
	return all, nil
}

func onlyRow[T any](rows []T, err error) (row T, _ error) {
	if err != nil {
		return row, err
	}
	if len(rows) == 0 {
		return row, sql.ErrNoRows
	}
	return rows[0], nil
}

// execAlone runs a statement in its own transaction.
func (d *database) execAlone(ctx context.Context, query string, args ...any) error {
	return d.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		_, err := d.exec(ctx, tx, query, args...)
		return err
	})
}

// maxList is the chunk size for a list of rows that can be too long for one statement.
const maxList = 512

// inList appends values to args and returns their placeholders. It pads the list
// to a power of two, because drivers keep a prepared statement for each length.
func inList(args *[]any, values []string) string {
	if len(values) == 0 {
		return `(null)`
	}
	n := 0
	for ; n < len(values) || n&(n-1) != 0; n++ {
		*args = append(*args, storable(values[min(n, len(values)-1)], MaxName))
	}
	return `(?` + strings.Repeat(`, ?`, n-1) + `)`
}

func microsOrZero(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMicro()
}

// Clock returns the time by the database's clock. It needs no tables.
func (d *database) Clock(ctx context.Context) (now time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err = d.db.QueryRowContext(ctx, d.render(`select {now}`)).Scan(micros{&now})
	return now, err
}
