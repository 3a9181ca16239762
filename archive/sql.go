package archive

import (
	"context"
	"database/sql"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// One statement transfers at most batchRows rows, and about batchBytes bytes.
const (
	batchRows  = 200
	batchBytes = 1 << 20
)

type database struct {
	*sql.DB
	dialect outrider.Dialect
}

func newDatabase(db *sql.DB, d outrider.Dialect) (database, error) {
	if db == nil || d != outrider.Postgres && d != outrider.MySQL && d != outrider.SQLite {
		return database{}, fmt.Errorf("%w: a database and its dialect are required", ErrConfig)
	}
	return database{db, d}, nil
}

// bind converts ? to the placeholders of the dialect.
func (d database) bind(query string) string {
	return sqldb.Rebind(d.dialect, query)
}

// inserter collects rows into INSERT statements, each its own transaction.
type inserter struct {
	db         database
	into       string // table and columns
	onConflict string

	rows  []string
	args  []any
	bytes int
}

func (in *inserter) add(ctx context.Context, bytes int, values ...any) error {
	if len(in.rows) == batchRows || in.bytes+bytes > batchBytes {
		if err := in.flush(ctx); err != nil {
			return err
		}
	}
	in.rows = append(in.rows, "(?"+strings.Repeat(", ?", len(values)-1)+")")
	in.args = append(in.args, values...)
	in.bytes += bytes
	return nil
}

func (in *inserter) flush(ctx context.Context) error {
	if len(in.rows) == 0 {
		return nil
	}
	query := "insert into " + in.into + " values " + strings.Join(in.rows, ", ") + " " + in.onConflict
	_, err := in.db.ExecContext(ctx, in.db.bind(query), in.args...)
	in.rows, in.args, in.bytes = nil, nil, 0
	return err
}
