package sample

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/rowstore"
)

// DB runs read-only queries with a time limit.
type DB struct {
	Context  context.Context
	Pool     *sql.DB
	Dialect  outrider.Dialect
	Canceled int // queries that exceeded Timeout
	Failed   int // other queries of the table's rows that failed

	table  string              // quoted; it is not read again after MaxCanceled queries
	cached map[string][]string // results of Strings, by query
}

// NewDB returns a DB whose queries use ctx.
func NewDB(ctx context.Context, pool *sql.DB, dialect outrider.Dialect) *DB {
	return &DB{Context: ctx, Pool: pool, Dialect: dialect, cached: map[string][]string{}}
}

const (
	// MaxRows is the size of a sample.
	MaxRows = 10_000
	// Timeout limits each query.
	Timeout = 5 * time.Second
	// MaxCanceled is the number of canceled queries after which the table is no longer read.
	MaxCanceled = 3
)

// Quote quotes an identifier.
func (d *DB) Quote(name string) string {
	return sqldb.For(d.Dialect).Quote(name)
}

// Value returns the SQL for a setting of a mapping, which is a column or an expression.
func (d *DB) Value(setting string) string {
	text, ok := rowstore.Expression(setting)
	if !ok {
		return d.Quote(setting)
	}
	fragment, err := sqldb.ParseFragment(d.Dialect, text)
	if err != nil {
		return "null" // the check of the mapping reports the error
	}
	return sqldb.New(d.Pool, d.Dialect, sqldb.Options{}).Bind(fragment.SQL)
}

// QuoteTable quotes a table name, including its schema if any.
func (d *DB) QuoteTable(name string) string {
	if d.Dialect == outrider.SQLite { // CREATE INDEX takes the schema before the index name instead
		_, table := sqldb.SplitName(name)
		return d.Quote(table)
	}
	return sqldb.For(d.Dialect).QuoteTable(name)
}

// Literal returns a text as a SQL literal.
func (d *DB) Literal(s string) string {
	return sqldb.For(d.Dialect).Literal(s)
}

// Query calls f for each row. A query that exceeds Timeout is canceled and counted in Canceled,
// but returns no error.
func (d *DB) Query(query string, f func(*sql.Rows) error) error {
	readsRows := d.table != "" && strings.Contains(query, "from "+d.table)
	if d.Canceled >= MaxCanceled && readsRows {
		return nil
	}
	timeout := ctxtime.Limit(Timeout)
	if d.Dialect == outrider.MySQL { // the server continues a query after the client cancels it. MariaDB reads the first comment, MySQL the second
		query = strings.Replace(query, "select", fmt.Sprintf("/*M! set statement max_statement_time=%.0f for */ select /*+ max_execution_time(%d) */", timeout.Seconds(), timeout.Milliseconds()), 1)
	}
	began := time.Now()
	err := d.read(d.Context, query, f)
	if err != nil && d.Context.Err() == nil && time.Since(began) >= timeout {
		d.Canceled++
		return nil
	}
	if err != nil && readsRows {
		d.Failed++
	}
	return err
}

// read repeats a query once if it fails before its first row, as concurrent DDL can cause.
func (d *DB) read(ctx context.Context, query string, f func(*sql.Rows) error) error {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(Timeout)+time.Second)
	defer cancel()
	started := false
	scan := func(rows *sql.Rows) error {
		started = true
		return f(rows)
	}
	if err := sqldb.Query(ctx, d.Pool, scan, query); err == nil || started || ctx.Err() != nil {
		return err
	}
	return sqldb.Query(ctx, d.Pool, scan, query)
}

// readOnlyRow scans one row in a read-only transaction, and counts a timeout in Canceled.
func (d *DB) readOnlyRow(ctx context.Context, query string, dest []any) error {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(Timeout))
	defer cancel()
	tx, err := d.Pool.BeginTx(ctx, &sql.TxOptions{ReadOnly: true})
	if err != nil {
		return err
	}
	defer tx.Rollback() // there is nothing to commit
	if err = tx.QueryRowContext(ctx, query).Scan(dest...); err != nil && ctx.Err() != nil {
		d.Canceled++
	}
	return err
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

// Constant is like Number, but runs each query only once.
func (d *DB) Constant(query string) int64 {
	texts, _ := d.Strings(query)                            // a failure yields 0
	n, _ := strconv.ParseFloat(strings.Join(texts, ""), 64) // and so does NULL
	return int64(n)
}

// Scalar returns a number. It reports false if the result is NULL or the query fails.
func (d *DB) Scalar(query string) (int64, bool) {
	var n sql.NullFloat64
	err := d.Query(query, func(rows *sql.Rows) error { return rows.Scan(&n) })
	return int64(n.Float64), err == nil && n.Valid
}

// Number is like Scalar, but returns 0 for NULL and for a query that fails.
func (d *DB) Number(query string) int64 {
	n, _ := d.Scalar(query)
	return n
}
