package sqldb

import (
	"slices"

	"github.com/outrider-dev/outrider"
)

type postgres struct{ standard }

func (postgres) Kind() outrider.Dialect          { return outrider.Postgres }
func (d postgres) QuoteTable(name string) string { return quoteTable(d, name) }

func (postgres) Now() string { return `(extract(epoch from statement_timestamp()) * 1000000)::bigint` }

// InList passes the values as one array. The subquery hides them from the planner, which would
// spend about as long estimating each value as the server needs to find the rows.
func (postgres) InList(column, columnType string, values []any) (string, []any) {
	if len(values) == 1 { // works with drivers that have no arrays
		return column + ` = ?::` + columnType, values
	}
	var array any
	var element string
	switch values[0].(type) {
	case int64:
		element, array = `bigint`, typed[int64](values)
	case []byte:
		element, array = `bytea`, typed[[]byte](values)
	default:
		element, array = `text`, typed[string](values)
	}
	return column + ` = any((select ?::` + element + `[])::` + columnType + `[])`, []any{array}
}

func typed[T any](values []any) []T {
	out := make([]T, len(values))
	for i, v := range values {
		out[i], _ = v.(T) // all values have one type
	}
	return out
}

// Narrow hides the filter in coalesce. If the statistics describe a small table, the planner would
// otherwise scan an index of all pending rows, for example, and compare each with a list of IDs.
func (postgres) Narrow(indexed, filter string) string {
	return indexed + ` and coalesce(` + filter + `, false)`
}

// assertion casts a text that is not a number, so that the text appears in the server's log.
func (postgres) assertion(condition string) string {
	return `select (case when ` + condition + ` then '0' else 'outrider: rows have changed; the relay repeats this transaction step by step' end)::int`
}

func (d postgres) assertAffected(b *Batch, statement string, args []any, n int) {
	b.add(`with outrider_written as (`+statement+` returning 1) `+d.assertion(`count(*) = ?`)+` from outrider_written`, append(slices.Clip(args), n))
}

func (d postgres) columnsQuery(table string) (string, []any) {
	return `select a.attname, format_type(a.atttypid, a.atttypmod), not a.attnotnull,
		coalesce((select string_agg(enumlabel, chr(10) order by enumsortorder) from pg_enum where enumtypid = a.atttypid), ''),
		exists (select from pg_index i where i.indrelid = a.attrelid and i.indisprimary and a.attnum = any(i.indkey::int2[])),
		exists (select from pg_index i join pg_class c on c.oid = i.indrelid where i.indrelid = a.attrelid and i.indisunique and i.indisvalid and i.indpred is null
			and (i.indnkeyatts = 1 and i.indkey[0] = a.attnum or (c.relkind = 'p' or c.relispartition) and a.attnum = any(i.indkey::int2[]))),
		a.attgenerated <> '', false, '',
		(with recursive chain (id, base) as (select oid, typbasetype from pg_type where oid = a.atttypid
			union all select t.oid, t.typbasetype from pg_type t join chain on t.oid = chain.base) select format_type(id, null) from chain where base = 0),
		pg_get_expr(f.adbin, f.adrelid), coalesce(col_description(a.attrelid, a.attnum), ''),
		a.attidentity <> '' or coalesce(pg_get_expr(f.adbin, f.adrelid) like 'nextval(%', false)
		from pg_attribute a left join pg_attrdef f on f.adrelid = a.attrelid and f.adnum = a.attnum
		where a.attrelid = to_regclass(?) and a.attnum > 0 and not a.attisdropped order by a.attnum`, []any{d.QuoteTable(table)}
}

func (d postgres) indexesQuery(schema, name string) (string, []any) {
	return `select c.relname, i.indisunique, i.indisprimary, coalesce(pg_get_expr(i.indpred, i.indrelid), ''), m.amname = 'btree',
			coalesce(o.opcdefault and i.indcollation[0] = a.attcollation, false), 0 <> any(i.indoption::int2[]), a.attname, k.at <= i.indnkeyatts
		from pg_index i join pg_class c on c.oid = i.indexrelid join pg_am m on m.oid = c.relam join pg_opclass o on o.oid = i.indclass[0]
		cross join lateral unnest(i.indkey::int2[]) with ordinality k (num, at)
		left join pg_attribute a on a.attrelid = i.indrelid and a.attnum = k.num and k.num > 0
		where i.indrelid = to_regclass(?) and i.indisvalid order by c.relname, k.at`, []any{qualify(d, schema, name)}
}
