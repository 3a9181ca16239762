package sqldb

import (
	"slices"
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

// columnsQuery names the table in each subquery; with a correlated condition, MariaDB opens every
// table of the server. The unique columns are a derived table, which is computed once, whereas MySQL
// can choose to repeat an IN or EXISTS subquery for each column.
func (mysql) columnsQuery(table string) (string, []any) {
	const ofTable = ` where table_schema = coalesce(nullif(?, ''), database()) and table_name = ?`
	const keyParts = `select column_name, count(*) over (partition by index_name) as width from information_schema.statistics` + ofTable + ` and non_unique = 0`
	const partitioned = `exists (select 1 from information_schema.partitions` + ofTable + ` and partition_name is not null)`
	const unique = `select distinct column_name as unique_column from (` + keyParts + `) k where width = 1 or ` + partitioned
	const query = `select column_name, column_type, is_nullable = 'YES', '', column_key = 'PRI', unique_column is not null,
		coalesce(generation_expression, '') <> '', extra like '%on update%', coalesce(character_set_name, ''), '',
		column_default, column_comment, extra like '%auto_increment%'
		from information_schema.columns left join (` + unique + `) u on unique_column = column_name` + ofTable + ` order by ordinal_position`
	schema, name := SplitName(table)
	return query, slices.Repeat([]any{schema, name}, strings.Count(query, ofTable))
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
