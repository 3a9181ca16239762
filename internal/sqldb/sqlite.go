package sqldb

import "github.com/outrider-dev/outrider"

// sqlite has no locking clauses, because a write transaction locks the whole database.
type sqlite struct{ standard }

func (sqlite) Kind() outrider.Dialect          { return outrider.SQLite }
func (d sqlite) QuoteTable(name string) string { return quoteTable(d, name) }
func (sqlite) ForUpdate() string               { return `` }
func (sqlite) SkipLocked() string              { return `` }

func (sqlite) Now() string {
	return `(cast(round((julianday('now') - 2440587.5) * 86400000.0) as integer) * 1000)`
}

func (sqlite) columnsQuery(table string) (string, []any) {
	_, name := SplitName(table)
	return `select name, lower(type), "notnull" = 0 and pk = 0, '', pk > 0,
		pk > 0 and (select count(*) from pragma_table_xinfo(?) where pk > 0) = 1 or exists (select 1 from pragma_index_list(?) i where i."unique" and not i.partial
			and (select count(*) from pragma_index_info(i.name)) = 1 and (select name from pragma_index_info(i.name)) = t.name),
		hidden in (2, 3), false, '', '' from pragma_table_xinfo(?) t`, []any{name, name, name}
}
