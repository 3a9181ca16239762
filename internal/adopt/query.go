package adopt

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
	// sampleRows bounds what is read of the table at a time.
	sampleRows = 10_000
	// patience is how long a query may take: the table is at work. After some that took longer
	// it is left alone.
	patience = 5 * time.Second
	mostSlow = 3
)

// quote is a name as the database takes it.
func (l *look) quote(name string) string {
	return sqldb.For(l.dialect).Quote(name)
}

// quoteTable is the same of a table's, with its schema if it has one.
func (l *look) quoteTable(name string) string {
	if l.dialect == outrider.SQLite { // CREATE INDEX takes the schema before the index name instead
		_, table := sqldb.SplitName(name)
		return l.quote(table)
	}
	return sqldb.For(l.dialect).QuoteTable(name)
}

// text is a literal.
func (l *look) text(s string) string {
	return sqldb.For(l.dialect).Literal(s)
}

// query calls f with each row that a query finds. One that takes too long is ended, as if it
// had found no more, and told of.
func (l *look) query(query string, f func(*sql.Rows) error) error {
	if l.slow >= mostSlow && strings.Contains(query, "from "+l.table) {
		return nil
	}
	if l.dialect == outrider.MySQL { // its servers go on when nobody waits any more. MariaDB reads the first comment, MySQL the second
		query = strings.Replace(query, "select", fmt.Sprintf("/*M! set statement max_statement_time=%.0f for */ select /*+ max_execution_time(%d) */", patience.Seconds(), patience.Milliseconds()), 1)
	}
	began := time.Now()
	err := l.read(l.ctx, query, f)
	if err != nil && l.ctx.Err() == nil && time.Since(began) >= patience {
		l.slow++
		return nil
	}
	return err
}

func (l *look) read(ctx context.Context, query string, f func(*sql.Rows) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience+time.Second)
	defer cancel()
	return sqldb.Query(ctx, l.db, f, query)
}

// list reads texts.
func (l *look) list(query string) (out []string, err error) {
	err = l.query(query, func(rows *sql.Rows) error {
		var s sql.NullString
		err := rows.Scan(&s)
		out = append(out, s.String)
		return err
	})
	return out, err
}

// scalar reads a number, unless it is NULL or the query cannot be run.
func (l *look) scalar(query string) (int64, bool) {
	var n sql.NullFloat64
	err := l.query(query, func(rows *sql.Rows) error { return rows.Scan(&n) })
	return int64(n.Float64), err == nil && n.Valid
}

// number is scalar for what cannot be looked at, and is no finding then: 0.
func (l *look) number(query string) int64 {
	n, _ := l.scalar(query)
	return n
}

// sample is a part of the table to select from: the rows with the least ids and with the
// greatest, or any where no index has them in order.
func (l *look) sample(columns string) string {
	id := "null"
	if l.Table.ID != "" {
		id = l.quote(l.Table.ID)
	}
	rows := fmt.Sprintf("select %s as row_id, %s from %s", id, columns, l.table)
	if !l.leads(l.Table.ID) && !l.isRowID(l.column(l.Table.ID)) {
		return fmt.Sprintf("(%s limit %d) s", rows, sampleRows)
	}
	return fmt.Sprintf("(select * from (%[1]s order by %[2]s limit %[3]d) a union select * from (%[1]s order by %[2]s desc limit %[3]d) b) s", rows, id, sampleRows/2)
}

// among says of which rows something is known, unless they are all.
func (l *look) among() string {
	if l.Rows == 0 {
		return ""
	}
	return fmt.Sprintf(" (in a sample of %d rows)", l.Rows)
}

func countRows(n int64) string {
	if n == 1 {
		return "1 row"
	}
	return fmt.Sprintf("%d rows", n)
}
