package mapping

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// readIndexes sets t.Indexes and t.DueKey, and the index hints for MySQL. Its statistics lag behind
// an outbox, and the wrong index reads every row that was ever sent.
func readIndexes(ctx context.Context, db *sqldb.DB, t *Table) (err error) {
	if t.Indexes, err = sqldb.Indexes(db.With(ctx), db.Dialect, t.Name); err != nil {
		return fmt.Errorf("rowstore: read the indexes of %s: %w", t.Name, db.Explain(err))
	}
	if t.DueKey = t.findDueKey(); t.Kind() != outrider.MySQL {
		return nil
	}
	if slices.ContainsFunc(t.Indexes, func(x sqldb.Index) bool { return x.Primary && x.BeginsWith(t.ID) }) {
		t.ByID = t.ForceIndex(t.Quoted, `primary`)
	}
	hint := func(index, otherwise string) string {
		hinted := t.ForceIndex(t.Quoted, t.Quote(index))
		// The server refuses a hint for an invisible index.
		if index == "" || hinted == otherwise || db.Rows(ctx, nil, `select 1 from `+hinted+` limit 0`) != nil {
			return otherwise
		}
		return hinted
	}
	t.ByStatus = hint(bestStatusIndex(t, t.AvailableAt), t.Quoted)
	if t.ByDue = t.ByStatus; t.DueKey != nil {
		t.ByDue = hint(bestStatusIndex(t, t.DueKey...), t.ByStatus)
	} else if columns, _ := t.ClaimIndex(t.Dialect); len(columns) > 1 && t.PendingIndex(columns[1]) != "" {
		t.ByDue = hint(bestIndex(t.Indexes, columns), t.ByStatus)
	}
	return nil
}

// FollowIndexes makes db choose the table's index hints again when one of their indexes is dropped, renamed or hidden.
func (t *Table) FollowIndexes(db *sqldb.DB) {
	catalog := sqldb.New(db.Pool, db.Kind(), sqldb.Options{})
	db.OnMissingIndex(func(ctx context.Context) (*strings.Replacer, error) {
		now := *t
		now.ByID = t.Quoted
		if err := readIndexes(ctx, catalog, &now); err != nil {
			return nil, err
		}
		var pairs []string
		for _, hints := range [][]string{{t.ByID, now.ByID}, {t.ByDue, now.ByDue}, {t.ByStatus, now.ByStatus}} {
			if hints[0] != t.Quoted {
				pairs = append(pairs, hints...)
			}
		}
		return strings.NewReplacer(pairs...), nil
	})
}

// bestStatusIndex returns the index with the longest prefix of the columns by which pending rows
// are selected and sorted, or "". The columns in due follow the status, unless they are empty.
func bestStatusIndex(t *Table, due ...string) string {
	want := []string{t.PublishedAt}
	if t.Status != nil {
		want[0] = t.Status.Column
	}
	if due[0] != "" {
		want = append(want, due...)
	}
	if t.OldestFirst() {
		want = append(want, t.CreatedAt)
	}
	for _, c := range t.OrderColumns {
		want = append(want, c.Name)
	}
	want = append(want, t.ID)
	return bestIndex(t.Indexes, want)
}

// bestIndex returns the index that begins with the longest prefix of some columns, or "".
func bestIndex(indexes []sqldb.Index, want []string) (best string) {
	length := 0
	for _, x := range indexes {
		name, columns := x.Name, x.Key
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

// findJSONAliases sets the BaseType of error and result columns that MariaDB has declared as JSON, which
// is a longtext with a constraint. information_schema hides that from a user with only table privileges.
func findJSONAliases(ctx context.Context, db *sqldb.DB, t *Table) error {
	for _, c := range []*sqldb.Column{t.Columns[t.Error], t.Columns[t.Result]} {
		if c == nil || c.Type != "longtext" || t.Kind() != outrider.MySQL {
			continue
		}
		var definition string
		err := db.Rows(ctx, func(r *sql.Rows) error {
			if names, _ := r.Columns(); len(names) != 2 { // a view
				return nil
			}
			return r.Scan(new(string), &definition)
		}, `show create table `+t.Quoted)
		if err != nil && !sqldb.IsTableDenied(err) {
			return fmt.Errorf("rowstore: read the definition of %s: %w", t.Name, db.Explain(err))
		}
		if strings.Contains(strings.NewReplacer("`", "", `"`, "").Replace(definition), "json_valid("+c.Name+")") {
			c.BaseType = "json"
		}
	}
	return nil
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
	err = outrider.WithHint(fmt.Errorf("id: SQLite can reuse the %s of a deleted row, so a new event could be mistaken for a duplicate", t.ID),
		alternative+"declare the column integer primary key autoincrement")
	return fmt.Errorf("rowstore: table %s: %w", t.Name, mismatch(err))
}
