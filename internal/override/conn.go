package override

import (
	"context"
	"database/sql"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider"
)

// Row is the current row of a result. *sql.Rows and pgx.Rows implement it.
type Row interface {
	Scan(dest ...any) error
}

// Conn runs a statement, and calls each for every row of its result. If each is nil, the
// statement has no result.
type Conn func(ctx context.Context, each func(Row) error, query string, args ...any) error

// Querier is a pool, connection or transaction of database/sql.
type Querier interface {
	outrider.Execer
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// SQL adapts database/sql.
func SQL(q Querier) Conn {
	return func(ctx context.Context, each func(Row) error, query string, args ...any) error {
		if each == nil {
			_, err := q.ExecContext(ctx, query, args...)
			return err
		}
		rows, err := q.QueryContext(ctx, query, args...)
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			if err := each(rows); err != nil {
				return err
			}
		}
		return rows.Err()
	}
}

// params collects the arguments of a statement.
type params struct {
	dialect outrider.Dialect
	values  []any
}

// add appends arguments and returns their placeholders.
func (p *params) add(values ...any) string {
	marks := make([]string, len(values))
	for i, v := range values {
		p.values, marks[i] = append(p.values, v), "?"
		if p.dialect == outrider.Postgres {
			marks[i] = "$" + strconv.Itoa(len(p.values))
		}
	}
	return strings.Join(marks, ", ")
}

// rows returns the condition for some row IDs.
func (p *params) rows(ids []string) string {
	if p.dialect == outrider.Postgres && len(ids) > 1 { // one prepared statement for all lengths
		return `row_id = any(` + p.add(ids) + `::text[])`
	}
	values := make([]any, len(ids))
	for i, id := range ids {
		values[i] = id
	}
	return `row_id in (` + p.add(values...) + `)`
}

// access describes the table as the connection's role sees it.
type access struct {
	exists   bool
	used     bool // it can contain rows
	readable bool // including the content
}

// accessSQL reads the catalog, because a failed statement would abort a PostgreSQL transaction.
// MySQL hides a table from a user who has no privilege on it.
var accessSQL = map[outrider.Dialect]string{
	outrider.Postgres: `select pg_relation_size(t) > 0, has_table_privilege(t, 'select') from to_regclass('outbox_overrides') t where t is not null`,
	outrider.MySQL:    `select 1, 1 from information_schema.tables where table_schema = database() and table_name = 'outbox_overrides'`,
	outrider.SQLite:   `select 1, 1 from pragma_table_info('outbox_overrides') limit 1`,
}

// access is not cached, because the table and its grants can appear while a relay runs.
func (t Table) access(ctx context.Context, c Conn) (a access, err error) {
	err = c(ctx, func(r Row) error {
		a.exists = true
		return r.Scan(&a.used, &a.readable)
	}, accessSQL[t.Dialect])
	return a, err
}
