package tablecheck

import (
	"context"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

// ageIndexWarning is SortWarning for a table whose rows are sent oldest first.
func ageIndexWarning(ctx context.Context, o *state.Outbox) (string, error) {
	_, table := sqldb.SplitName(o.Name)
	index, marker := table+"_oldest_idx", o.PublishedAt
	if o.Status != nil {
		marker = o.Status.Column
	}
	age := o.Times.SortTerms(o.Columns[o.CreatedAt], o.Quote(o.CreatedAt))
	var skip bool
	query, args := ageIndexQuery(o.Table, marker)
	if len(age) > 1 { // only an expression index has the order
		query, args = `select exists (select 1 from sqlite_master where name = ?)`, []any{index}
	}
	err := o.Background.Row(ctx, []any{&skip}, query, args...)
	if err == nil && !skip {
		err = o.Background.Row(ctx, []any{&skip}, `select not exists (select 1 from `+o.Quoted+` where `+o.Where.Pending+` limit 1 offset ?)`, sortedBacklog)
	}
	if err != nil || skip {
		return "", err
	}
	on, terms, partial := o.Quoted, append(age, o.Quote(o.ID)), ``
	switch {
	case o.Status == nil && o.Delivered != mapping.ByMark:
	case o.Status == nil && o.Kind() == outrider.Postgres: // IS NULL on the first column would not preserve the order of the second
		partial = ` where ` + o.Where.Open
	default:
		terms = append([]string{o.Quote(marker)}, terms...)
	}
	if o.Kind() == outrider.SQLite {
		on = o.Quote(table)
	}
	return fmt.Sprintf("table %s: every claim sorts the backlog by %s; to avoid this, set order: [%s] in the mapping, or run: create index %s on %s (%s)%s",
		o.Name, o.CreatedAt, o.ID, o.Quote(index), on, strings.Join(terms, `, `), partial), nil
}

// ageIndexQuery selects whether an index begins with created_at, or with marker and created_at.
// marker is the column that shows whether a row is pending, or "".
func ageIndexQuery(t *mapping.Table, marker string) (string, []any) {
	schema, table := sqldb.SplitName(t.Name)
	columns, args := `select i.name as idx, c.seqno as pos, c.name as col from pragma_index_list(?) i, pragma_index_info(i.name) c`, []any{table}
	switch t.Kind() {
	case outrider.MySQL:
		columns, args = `select index_name as idx, seq_in_index - 1 as pos, column_name as col from information_schema.statistics
			where table_schema = coalesce(nullif(?, ''), database()) and table_name = ?`, []any{schema, table}
	case outrider.Postgres:
		columns, args = `select i.indexrelid as idx, pos, a.attname::text as col from pg_index i cross join generate_series(0, 1) pos
			join pg_attribute a on a.attrelid = i.indrelid and a.attnum = i.indkey[pos] where i.indrelid = to_regclass(?) and i.indisvalid`, []any{t.Quoted}
	}
	return `select exists (select 1 from (` + columns + `) c group by idx having max(case when pos = 0 and col = ? then 2 else 0 end) +
		sum(case when pos = 0 and col = ? or pos = 1 and col = ? then 1 else 0 end) >= 2)`, append(args, t.CreatedAt, marker, t.CreatedAt)
}
