package sample

import (
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
)

// Index is an index that returns rows in order.
type Index struct {
	Name    string
	Columns []string
	Where   string // the condition of a partial index
	Unique  bool
	Primary bool
}

func (x *Index) String() string {
	s := fmt.Sprintf("%s (%s)", x.Name, strings.Join(x.Columns, ", "))
	if x.Where != "" {
		s += " where " + x.Where
	}
	return s
}

func (t *Table) readIndexes() error {
	var query string
	switch t.DB.Dialect {
	case outrider.Postgres:
		query = `select c.relname, i.indisunique, i.indisprimary, coalesce(a.attname, '(expression)'), coalesce(pg_get_expr(i.indpred, i.indrelid), '')
			from pg_index i join pg_class c on c.oid = i.indexrelid join pg_am m on m.oid = c.relam cross join lateral unnest(i.indkey::int2[]) with ordinality k (num, at)
			left join pg_attribute a on a.attrelid = i.indrelid and a.attnum = k.num and k.num > 0
			where i.indrelid = to_regclass(` + t.DB.Literal(t.Quoted) + `) and i.indisvalid and m.amname = 'btree' order by c.relname, k.at`
	case outrider.MySQL:
		query = `select index_name, non_unique = 0, index_name = 'PRIMARY', coalesce(column_name, '(expression)'), '' from information_schema.statistics
			where table_schema = ` + t.Schema + ` and table_name = ` + t.DB.Literal(t.BareName) + ` order by index_name, seq_in_index`
	default:
		query = `select i.name, i."unique", i.origin = 'pk', coalesce(c.name, '(expression)'),
			case when i.partial then (select substr(m.sql, instr(lower(m.sql), 'where') + 6) from sqlite_master m where m.type = 'index' and m.name = i.name) else '' end
			from pragma_index_list(` + t.DB.Literal(t.BareName) + `) i join pragma_index_info(i.name) c order by i.name, c.seqno`
	}
	return t.DB.Query(query, func(rows *sql.Rows) error {
		var x Index
		var column string
		if err := rows.Scan(&x.Name, &x.Unique, &x.Primary, &column, &x.Where); err != nil {
			return err
		}
		if n := len(t.Indexes); n == 0 || t.Indexes[n-1].Name != x.Name {
			t.Indexes = append(t.Indexes, x)
		}
		last := &t.Indexes[len(t.Indexes)-1]
		last.Columns = append(last.Columns, column)
		return nil
	})
}

// LeadsIndex reports whether a column is the first of an index that is not partial.
func (t *Table) LeadsIndex(column string) bool {
	return slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.Where == "" && x.Columns[0] == column })
}

// IsRowID reports whether a column is an alias of SQLite's rowid.
func (t *Table) IsRowID(c rowstore.Column) bool {
	return t.DB.Dialect == outrider.SQLite && c.Key && strings.EqualFold(c.Type, "integer") && !slices.ContainsFunc(t.Indexes, func(x Index) bool { return x.Primary })
}

// Indexed reports whether an index contains a column or refers to it in its condition.
func (t *Table) Indexed(c rowstore.Column) bool {
	return slices.ContainsFunc(t.Indexes, func(x Index) bool { return slices.Contains(x.Columns, c.Name) }) || t.InPredicate(c)
}

// InPredicate reports whether the condition of a partial index refers to a column.
func (t *Table) InPredicate(c rowstore.Column) bool {
	name := regexp.MustCompile(`\b` + regexp.QuoteMeta(c.Name) + `\b`)
	return slices.ContainsFunc(t.Indexes, func(x Index) bool { return name.MatchString(x.Where) })
}
