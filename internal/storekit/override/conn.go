package override

import (
	"context"
	"database/sql"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Row is the current row of a result. *sql.Rows and pgx.Rows implement it.
type Row interface {
	Scan(dest ...any) error
}

// Conn runs a statement, and calls each for every row of its result. If each is nil, the
// statement has no result.
type Conn func(ctx context.Context, each func(Row) error, query string, args ...any) error

// SQL adapts database/sql.
func SQL(q sqldb.Conn) Conn {
	return func(ctx context.Context, each func(Row) error, query string, args ...any) error {
		if each == nil {
			_, err := q.ExecContext(ctx, query, args...)
			return err
		}
		return sqldb.Query(ctx, q, func(rows *sql.Rows) error { return each(rows) }, query, args...)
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
		p.values = append(p.values, v)
		marks[i] = sqldb.Placeholder(p.dialect, len(p.values))
	}
	return strings.Join(marks, ", ")
}

// selection is the rows of outbox_overrides that satisfy a condition.
type selection struct {
	where string
	// each is a PostgreSQL array of row IDs. If it is set, where refers to an element as ids.n.
	each string
	args []any
}

// rows selects some row IDs of a source, for one destination unless that is nil.
func (t Table) rows(ids []string, destination *string) selection {
	p := params{dialect: t.Dialect}
	s := selection{where: `source = ` + p.add(t.Source)}
	if destination != nil {
		s.where += ` and destination = ` + p.add(*destination)
	}
	if t.Dialect == outrider.Postgres && len(ids) > 1 { // one prepared statement for all lengths
		s.where, s.each = s.where+` and row_id = ids.n`, p.add(ids)
	} else {
		values := make([]any, len(ids))
		for i, id := range ids {
			values[i] = id
		}
		s.where += ` and row_id in (` + p.add(values...) + `)`
	}
	s.args = p.values
	return s
}

// selectSQL forces one index lookup for each element of s.each. With "= any", a plan that was
// made for an empty table reads all overrides of the source, until the table is next analyzed.
func (s selection) selectSQL(columns string) string {
	query := `select ` + columns + ` from outbox_overrides where ` + s.where
	if s.each == "" {
		return query
	}
	return `select o.* from unnest(` + s.each + `::text[]) as ids(n) cross join lateral (` + query + ` offset 0) o`
}

func (s selection) deleteSQL() string {
	if s.each == "" {
		return `delete from outbox_overrides where ` + s.where
	}
	return `delete from outbox_overrides where ctid = any(array(` + s.selectSQL(`ctid`) + `))`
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
	outrider.Postgres: `select pg_relation_size(t) > 0, has_table_privilege(t, 'select') from ` + sqldb.OwnTable(`'outbox_overrides'`) + ` t where t is not null`,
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
