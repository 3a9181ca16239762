package mapping

import (
	"context"
	"database/sql"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// sourceName returns the canonical name of a table. It includes the schema if the delivery state
// tables are in another one. Two relays with different names for one table would each send every row.
func sourceName(ctx context.Context, db *sqldb.DB, table string) (string, error) {
	schema, name := sqldb.SplitName(table)
	query, args := `select 'main', name, true from sqlite_master where name = ? collate nocase`, []any{name}
	switch db.Kind() {
	case outrider.MySQL:
		query = `select table_schema, table_name, table_schema = database() from information_schema.tables where table_schema = coalesce(nullif(?, ''), database()) and table_name = ?`
		args = []any{schema, name}
	case outrider.Postgres: // both names are resolved through the search path
		query = `select n.nspname, c.relname, n.nspname = coalesce((select x.nspname from pg_class o join pg_namespace x on x.oid = o.relnamespace where o.oid = to_regclass(?)), n.nspname)
			from pg_class c join pg_namespace n on n.oid = c.relnamespace where c.oid = to_regclass(?)`
		args = []any{db.Prefix + "sources", db.QuoteTable(table)}
	}
	var sameSchema bool
	if err := db.Row(ctx, []any{&schema, &name, &sameSchema}, query, args...); err != nil {
		return "", fmt.Errorf("rowstore: find the schema of table %s: %w", table, db.Explain(err))
	}
	if strings.Contains(name, ".") {
		name = `"` + name + `"`
	}
	if sameSchema {
		return name, nil
	}
	return schema + "." + name, nil
}

// addIndexHints sets t.ByID and t.ByStatus for MySQL. Its statistics lag behind an outbox, and
// the wrong index reads every row that was ever sent.
func addIndexHints(ctx context.Context, db *sqldb.DB, t *Table) error {
	schema, table := sqldb.SplitName(t.Name)
	indexes := map[string][]string{}
	err := db.Rows(ctx, func(r *sql.Rows) error {
		var index string
		var column sql.NullString
		err := r.Scan(&index, &column)
		indexes[index] = append(indexes[index], column.String)
		return err
	}, `select index_name, column_name from information_schema.statistics
		where table_schema = coalesce(nullif(?, ''), database()) and table_name = ? order by index_name, seq_in_index`, schema, table)
	if err != nil {
		return fmt.Errorf("rowstore: read the indexes of %s: %w", t.Name, db.Explain(err))
	}
	if p := indexes["PRIMARY"]; len(p) > 0 && p[0] == t.ID {
		t.ByID = t.ForceIndex(t.Quoted, `primary`)
	}
	if best := bestStatusIndex(t, indexes); best != "" {
		hinted := t.ForceIndex(t.Quoted, t.Quote(best))
		// The server refuses a hint for an invisible index.
		if db.Rows(ctx, nil, `select 1 from `+hinted+` limit 0`) == nil {
			t.ByStatus = hinted
		}
	}
	return nil
}

// bestStatusIndex returns the index with the longest prefix of the columns by which pending rows
// are selected and sorted, or "".
func bestStatusIndex(t *Table, indexes map[string][]string) (best string) {
	want := []string{t.PublishedAt}
	if t.Status != nil {
		want[0] = t.Status.Column
	}
	if t.AvailableAt != "" {
		want = append(want, t.AvailableAt)
	}
	if t.OldestFirst() {
		want = append(want, t.CreatedAt)
	}
	for _, c := range t.OrderColumns {
		want = append(want, c.Name)
	}
	want = append(want, t.ID)
	length := 0
	for name, columns := range indexes {
		n := 0
		for n < min(len(columns), len(want)) && columns[n] == want[n] {
			n++
		}
		if n > length || n == length && n > 0 && name < best {
			best, length = name, n
		}
	}
	return best
}

// refuseReusedIDs refuses a SQLite table in which a new event could be taken for an old one.
// Without AUTOINCREMENT, SQLite gives the ID of a deleted row to a new row.
func refuseReusedIDs(ctx context.Context, db *sqldb.DB, t *Table) error {
	// With ByNote, created_at does not tell the rows apart, because it can have whole seconds.
	deletes, notes := t.Delivered == ByDelete && t.EventID == "", t.Delivered == ByNote
	if t.Kind() != outrider.SQLite || t.IDColumn.Type != "integer" || !t.IDColumn.PrimaryKey || !deletes && !notes {
		return nil
	}
	var autoincrement bool
	_, name := sqldb.SplitName(t.Name)
	err := db.Row(ctx, []any{&autoincrement}, `select coalesce((select sql like '%autoincrement%' from sqlite_master where name = ? collate nocase), 0)`, name)
	if err != nil || autoincrement {
		return err
	}
	alternative := "map event_id, or "
	if notes {
		alternative = ""
	}
	return outrider.WithHint(fmt.Errorf("rowstore: table %s: id: SQLite can reuse the %s of a deleted row, so a new event could be mistaken for a duplicate", t.Name, t.ID),
		alternative+"declare the column integer primary key autoincrement")
}
