package adopt

import (
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
)

// index is one of the table by which rows are found in order.
type index struct {
	name    string
	columns []string
	where   string // the condition of a partial one
	unique  bool
	primary bool
}

func (x *index) String() string {
	s := fmt.Sprintf("%s (%s)", x.name, strings.Join(x.columns, ", "))
	if x.where != "" {
		s += " where " + x.where
	}
	return s
}

func (l *look) readIndexes() error {
	var query string
	switch l.dialect {
	case outrider.Postgres:
		query = `select c.relname, i.indisunique, i.indisprimary, coalesce(a.attname, '(expression)'), coalesce(pg_get_expr(i.indpred, i.indrelid), '')
			from pg_index i join pg_class c on c.oid = i.indexrelid join pg_am m on m.oid = c.relam cross join lateral unnest(i.indkey::int2[]) with ordinality k (num, at)
			left join pg_attribute a on a.attrelid = i.indrelid and a.attnum = k.num and k.num > 0
			where i.indrelid = to_regclass(` + l.text(l.table) + `) and i.indisvalid and m.amname = 'btree' order by c.relname, k.at`
	case outrider.MySQL:
		query = `select index_name, non_unique = 0, index_name = 'PRIMARY', coalesce(column_name, '(expression)'), '' from information_schema.statistics
			where table_schema = ` + l.schema + ` and table_name = ` + l.text(l.bare) + ` order by index_name, seq_in_index`
	default:
		query = `select i.name, i."unique", i.origin = 'pk', coalesce(c.name, '(expression)'),
			case when i.partial then (select substr(m.sql, instr(lower(m.sql), 'where') + 6) from sqlite_master m where m.type = 'index' and m.name = i.name) else '' end
			from pragma_index_list(` + l.text(l.bare) + `) i join pragma_index_info(i.name) c order by i.name, c.seqno`
	}
	return l.query(query, func(rows *sql.Rows) error {
		var x index
		var column string
		if err := rows.Scan(&x.name, &x.unique, &x.primary, &column, &x.where); err != nil {
			return err
		}
		if n := len(l.indexes); n == 0 || l.indexes[n-1].name != x.name {
			l.indexes = append(l.indexes, x)
		}
		last := &l.indexes[len(l.indexes)-1]
		last.columns = append(last.columns, column)
		return nil
	})
}

// leads reports whether an index has all rows in the order of a column.
func (l *look) leads(column string) bool {
	return slices.ContainsFunc(l.indexes, func(x index) bool { return x.where == "" && x.columns[0] == column })
}

// takes reports whether a condition is about a column and lets through those of its rows that
// have a word: it names that, or leaves out others.
func takes(condition, column, word string) bool {
	text, name := strings.ToLower(condition), regexp.QuoteMeta(strings.ToLower(column))
	names := strings.Contains(text, strings.ToLower(word)) || word == "false" && strings.Contains(text, "0")
	not := regexp.MustCompile(`\bnot\s+\(?["` + "`" + `]?` + name + `\b|\b` + name + `["` + "`" + `)]*(?:::[\w ]+)?\s*(?:<>|!=|(?:is\s+)?not\b)`)
	return strings.Contains(text, strings.ToLower(column)) && names != not.MatchString(text)
}

// marker is the column that says whether an event is to be sent, and what it has then.
func (l *look) marker() (column, word string) {
	if s := l.Table.Status; s != nil {
		return s.Column, s.Pending
	}
	return l.Table.PublishedAt, "null"
}

// findIndex looks for one by which the next events are found: it begins with what says that
// they are to be sent, or has no others. One that is in their order alone leads over all that
// were ever sent.
func (l *look) findIndex() {
	t := &l.Table
	marker, pending := l.marker()
	if marker == "" {
		return
	}
	var names []string
	for _, x := range l.indexes {
		names = append(names, x.String())
		if x.where == "" && x.columns[0] == marker || x.where != "" && len(t.AlsoPending) == 0 && takes(x.where, marker, pending) {
			return
		}
	}
	evidence := "the table has no index"
	if len(names) > 0 {
		evidence = "existing indexes: " + strings.Join(names, "; ")
	}
	quoted := []string{l.quote(marker)}
	for _, c := range append(append([]string{}, t.Order...), t.ID) {
		quoted = append(quoted, l.quote(c))
	}
	fix := fmt.Sprintf("create index %s%s on %s (%s)", l.concurrently(), l.indexName("_pending"), l.table, strings.Join(quoted, ", "))
	if l.dialect == outrider.Postgres && l.kind == "partitioned" {
		fix += "; to avoid blocking writes, first create the same index concurrently on each partition"
	}
	l.found("no-index", "no index selects the pending rows, so every poll scans the whole table", evidence, fix)
}

// concurrently keeps an index from being in the way of writers while it is made. PostgreSQL
// refuses it for a table that is partitioned.
func (l *look) concurrently() string {
	if l.dialect == outrider.Postgres && l.kind == "table" {
		return "concurrently "
	}
	return ""
}

// readKind finds out what it is: a table, one that is partitioned, or a view.
func (l *look) readKind() error {
	query := `select type from sqlite_master where name = ` + l.text(l.bare)
	switch l.dialect {
	case outrider.Postgres:
		query = `select case relkind when 'r' then 'table' when 'p' then 'partitioned' else 'view' end from pg_class where oid = to_regclass(` + l.text(l.table) + `)`
	case outrider.MySQL:
		query = `select case when table_type like '%VIEW' then 'view' when create_options like '%partitioned%' then 'partitioned' else 'table' end from information_schema.tables
			where table_schema = ` + l.schema + ` and table_name = ` + l.text(l.bare)
	}
	kinds, err := l.list(query)
	if len(kinds) > 0 {
		l.kind = kinds[0]
	}
	return err
}

// indexName names an index after its table.
func (l *look) indexName(end string) string {
	return l.quote(strings.NewReplacer(".", "_", `"`, "", "`", "").Replace(l.name) + end)
}
