// Package statements finds the statements that use a table in pg_stat_statements, or in the
// statement digests of MySQL and MariaDB.
package statements

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/pollquery"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const (
	maxRead   = 500 // statements
	maxListed = 8
	maxLength = 4000 // characters of a statement
	timeout   = 5 * time.Second
)

// Statement is a normalized statement, in which placeholders replace constants.
type Statement struct {
	// Text is one line of printable characters.
	Text  string `json:"text"`
	Calls int64  `json:"calls"`
}

// Statistics has the statements that applications have run on a table.
type Statistics struct {
	// Source is pg_stat_statements or performance_schema.
	Source string `json:"source"`
	// Unavailable is the reason why the source cannot be read.
	Unavailable string `json:"unavailable,omitempty"`
	// Partial reports that the role can read only its own statements.
	Partial bool `json:"partial,omitempty"`
	// Statements are the most frequent ones, in descending order. Omitted counts the others.
	Statements []Statement `json:"statements"`
	Omitted    int         `json:"omitted,omitempty"`
	// Poll is the most frequent statement that takes a batch of rows.
	Poll string `json:"poll_query,omitempty"`
}

// Read returns the statistics of a table, or nil for SQLite, which keeps none.
func Read(ctx context.Context, db *sql.DB, table pollquery.Table) *Statistics {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(timeout))
	defer cancel()
	s := &Statistics{Statements: []Statement{}}
	var query string
	var err error
	switch table.Dialect {
	case outrider.Postgres:
		s.Source = "pg_stat_statements"
		query, s.Partial, err = postgresQuery(ctx, db, table)
	case outrider.MySQL:
		s.Source = "performance_schema"
		query, err = mysqlQuery(ctx, db, table)
	default:
		return nil
	}
	if err == nil {
		err = sqldb.Query(ctx, db, func(rows *sql.Rows) error {
			var statement Statement
			err := rows.Scan(&statement.Text, &statement.Calls)
			s.add(statement, table)
			return err
		}, query+fmt.Sprintf(" group by 1 order by 2 desc, 1 limit %d", maxRead))
	}
	if err != nil {
		return &Statistics{Source: s.Source, Unavailable: oneLine(err.Error()), Statements: []Statement{}}
	}
	return s
}

func (s *Statistics) add(statement Statement, table pollquery.Table) {
	text, ok := pollquery.Normalize(statement.Text, table)
	if !ok || isOwn(text) {
		return
	}
	statement.Text = oneLine(text)
	if q, err := pollquery.Parse(statement.Text, table); err == nil && s.Poll == "" && statement.Text == text && q.LooksLikePoll() {
		s.Poll = text
	}
	if len(s.Statements) == maxListed {
		s.Omitted++
		return
	}
	s.Statements = append(s.Statements, statement)
}

func oneLine(text string) string {
	runes := []rune(strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, text))
	if len(runes) > maxLength {
		runes = append(runes[:maxLength-1], '…')
	}
	return string(runes)
}

func postgresQuery(ctx context.Context, db *sql.DB, table pollquery.Table) (query string, partial bool, err error) {
	var schema sql.NullString
	err = db.QueryRowContext(ctx, `select (select extnamespace::regnamespace::text from pg_extension where extname = 'pg_stat_statements'),
		not pg_has_role('pg_read_all_stats', 'usage')`).Scan(&schema, &partial)
	switch {
	case err != nil:
		return "", false, err
	case !schema.Valid:
		return "", false, errors.New("the extension is not installed in this database")
	}
	from := ` from ` + schema.String + `.pg_stat_statements where dbid = (select oid from pg_database where datname = current_database())`
	return `select query, sum(calls)::bigint` + from + ` and strpos(lower(query), lower(` + sqldb.For(outrider.Postgres).Literal(table.Name) + `)) > 0`, partial, nil
}

func mysqlQuery(ctx context.Context, db *sql.DB, table pollquery.Table) (string, error) {
	var enabled bool
	if err := db.QueryRowContext(ctx, `select @@performance_schema`).Scan(&enabled); err != nil {
		return "", err
	}
	if !enabled {
		return "", errors.New("it is turned off")
	}
	d := sqldb.For(outrider.MySQL)
	return `select digest_text, sum(count_star) from performance_schema.events_statements_summary_by_digest
		where instr(lower(digest_text), lower(` + d.Literal(table.Name) + `))
		and (schema_name = ` + d.Literal(table.Schema) + ` or instr(digest_text, ` + d.Literal(d.Quote(table.Schema)+" .") + `))`, nil
}
