package sqldb

import "github.com/outrider-dev/outrider"

// sqlite has no locking clauses, because a write transaction locks the whole database.
type sqlite struct{ standard }

func (sqlite) Kind() outrider.Dialect          { return outrider.SQLite }
func (d sqlite) QuoteTable(name string) string { return quoteTable(d, name) }
func (sqlite) ForUpdate() string               { return `` }
func (sqlite) SkipLocked() string              { return `` }

func (sqlite) Now() string { return SQLiteNow }

func (sqlite) columnsQuery(table string) (string, []any) {
	_, name := SplitName(table)
	return `select name, lower(type), "notnull" = 0 and pk = 0, '', pk > 0,
		pk > 0 and (select count(*) from pragma_table_xinfo(?) where pk > 0) = 1 or exists (select 1 from pragma_index_list(?) i where i."unique" and not i.partial
			and (select count(*) from pragma_index_info(i.name)) = 1 and (select name from pragma_index_info(i.name)) = t.name),
		hidden in (2, 3), false, '', '', dflt_value, '', false from pragma_table_xinfo(?) t`, []any{name, name, name}
}

func (sqlite) indexesQuery(_, name string) (string, []any) {
	return `select i.name, i."unique", i.origin = 'pk',
			case when i.partial then (select substr(m.sql, instr(lower(m.sql), 'where') + 6) from sqlite_master m where m.type = 'index' and m.name = i.name) else '' end,
			true, true, false, c.name, true
		from pragma_index_list(?) i join pragma_index_info(i.name) c order by i.name, c.seqno`, []any{name}
}
