package sqldb

import (
	"strconv"

	"github.com/outrider-dev/outrider"
)

// LargeTable is the estimated number of rows above which a missing index on the status is a warning.
const LargeTable = 1_000_000

// EstimateRows returns an expression for the number of rows in a table and its partitions, from the
// server's statistics. SQLite has none, so there it counts until the number exceeds LargeTable.
func EstimateRows(d Dialect, table string) string {
	schema, name := SplitName(table)
	switch d.Kind() {
	case outrider.Postgres:
		relation := `to_regclass(` + d.Literal(d.QuoteTable(table)) + `)`
		return `(select coalesce(sum(greatest(reltuples::bigint, pg_stat_get_live_tuples(oid))), 0)::bigint from pg_class
			where relkind = 'r' and oid = any(array(select relid::oid from pg_partition_tree(` + relation + `)) || ` + relation + `::oid))`
	case outrider.MySQL:
		return `(select cast(coalesce(sum(table_rows), 0) as signed) from information_schema.tables
			where table_schema = coalesce(nullif(` + d.Literal(schema) + `, ''), database()) and table_name = ` + d.Literal(name) + `)`
	}
	return `(select count(*) from (select 1 from ` + d.QuoteTable(table) + ` limit ` + strconv.Itoa(LargeTable+1) + `))`
}
