package sqldb

import (
	"strings"

	"github.com/outrider-dev/outrider"
)

type mysql struct{ standard }

func (mysql) Kind() outrider.Dialect          { return outrider.MySQL }
func (mysql) Quote(identifier string) string  { return enclose("`", identifier) }
func (d mysql) QuoteTable(name string) string { return quoteTable(d, name) }
func (mysql) Bigint() string                  { return `signed` }

func (mysql) Literal(text string) string { return enclose(`'`, strings.ReplaceAll(text, `\`, `\\`)) }

func (mysql) Now() string { return MySQLNow }

func (mysql) ForceIndex(table, index string) string { return table + ` force index (` + index + `)` }

func (mysql) Upsert(_ string, columns ...string) string {
	return ` on duplicate key update ` + assignments(columns, `values(`, `)`)
}

// assertion fails because its subquery returns two rows. DO would turn the error into a warning.
func (mysql) assertion(condition string) string {
	return `select (select 1 union all select 1 from dual where (` + condition + `) is not true) into @outrider_assertion`
}

func (d mysql) assertAffected(b *Batch, statement string, args []any, n int) {
	b.add(statement, args)
	b.add(d.assertion(`row_count() = ?`), []any{n})
}

func (mysql) columnsQuery(table string) (string, []any) {
	schema, name := SplitName(table)
	return `select column_name, column_type, is_nullable = 'YES', '', column_key = 'PRI',
		exists (select 1 from information_schema.statistics s where s.table_schema = c.table_schema and s.table_name = c.table_name and s.non_unique = 0 and s.column_name = c.column_name
			and (not exists (select 1 from information_schema.statistics o where o.table_schema = s.table_schema and o.table_name = s.table_name and o.index_name = s.index_name and o.seq_in_index <> s.seq_in_index)
				or exists (select 1 from information_schema.partitions p where p.table_schema = s.table_schema and p.table_name = s.table_name and p.partition_name is not null))),
		coalesce(generation_expression, '') <> '', extra like '%on update%', coalesce(character_set_name, ''), '',
		column_default, column_comment, extra like '%auto_increment%'
		from information_schema.columns c where table_schema = coalesce(nullif(?, ''), database()) and table_name = ? order by ordinal_position`, []any{schema, name}
}

func (mysql) indexesQuery(schema, name string) (string, []any) {
	return `select index_name, non_unique = 0, index_name = 'PRIMARY', '', true, true, false, column_name, true from information_schema.statistics
		where table_schema = coalesce(nullif(?, ''), database()) and table_name = ? order by index_name, seq_in_index`, []any{schema, name}
}

// MySQLLacksDefault returns a query for whether a column in the current database exists and has no default.
// MariaDB reports the absence of one as the text NULL.
func MySQLLacksDefault(table, column string) string {
	return `select exists (select 1 from information_schema.columns where table_schema = database()
		and table_name = ` + mysql{}.Literal(table) + ` and column_name = ` + mysql{}.Literal(column) + ` and coalesce(column_default, 'NULL') = 'NULL')`
}
