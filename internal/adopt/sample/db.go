package sample

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// DB runs read-only queries with a time limit.
type DB struct {
	Context  context.Context
	Pool     *sql.DB
	Dialect  outrider.Dialect
	Canceled int // queries that exceeded Timeout

	table  string              // quoted; it is not read again after MaxCanceled queries
	cached map[string][]string // results of Strings, by query
}

// NewDB returns a DB whose queries use ctx.
func NewDB(ctx context.Context, pool *sql.DB, dialect outrider.Dialect) *DB {
	return &DB{Context: ctx, Pool: pool, Dialect: dialect, cached: map[string][]string{}}
}

const (
	// MaxRows bounds what is read of the table at a time.
	MaxRows = 10_000
	// Timeout is how long a query may take: the table is at work. After some that took longer
	// it is left alone.
	Timeout     = 5 * time.Second
	MaxCanceled = 3
)

// Quote is a name as the database takes it.
func (d *DB) Quote(name string) string {
	return sqldb.For(d.Dialect).Quote(name)
}

// QuoteTable is the same of a table's, with its schema if it has one.
func (d *DB) QuoteTable(name string) string {
	if d.Dialect == outrider.SQLite { // CREATE INDEX takes the schema before the index name instead
		_, table := sqldb.SplitName(name)
		return d.Quote(table)
	}
	return sqldb.For(d.Dialect).QuoteTable(name)
}

// Literal is a literal.
func (d *DB) Literal(s string) string {
	return sqldb.For(d.Dialect).Literal(s)
}

// Query calls f with each row that a query finds. One that takes too long is ended, as if it
// had found no more, and told of.
func (d *DB) Query(query string, f func(*sql.Rows) error) error {
	if d.Canceled >= MaxCanceled && strings.Contains(query, "from "+d.table) {
		return nil
	}
	if d.Dialect == outrider.MySQL { // its servers go on when nobody waits any more. MariaDB reads the first comment, MySQL the second
		query = strings.Replace(query, "select", fmt.Sprintf("/*M! set statement max_statement_time=%.0f for */ select /*+ max_execution_time(%d) */", Timeout.Seconds(), Timeout.Milliseconds()), 1)
	}
	began := time.Now()
	err := d.read(d.Context, query, f)
	if err != nil && d.Context.Err() == nil && time.Since(began) >= Timeout {
		d.Canceled++
		return nil
	}
	return err
}

func (d *DB) read(ctx context.Context, query string, f func(*sql.Rows) error) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout+time.Second)
	defer cancel()
	return sqldb.Query(ctx, d.Pool, f, query)
}

// Strings returns the first column of a query's rows. It runs each query only once.
func (d *DB) Strings(query string) (out []string, err error) {
	if known, ok := d.cached[query]; ok {
		return slices.Clone(known), nil
	}
	err = d.Query(query, func(rows *sql.Rows) error {
		var s sql.NullString
		err := rows.Scan(&s)
		out = append(out, s.String)
		return err
	})
	if err == nil {
		d.cached[query] = slices.Clone(out)
	}
	return out, err
}

// Scalar reads a number, unless it is NULL or the query cannot be run.
func (d *DB) Scalar(query string) (int64, bool) {
	var n sql.NullFloat64
	err := d.Query(query, func(rows *sql.Rows) error { return rows.Scan(&n) })
	return int64(n.Float64), err == nil && n.Valid
}

// Number is scalar for what cannot be looked at, and is no finding then: 0.
func (d *DB) Number(query string) int64 {
	n, _ := d.Scalar(query)
	return n
}
