package drivers

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
)

const repeatedIDs = "after a restore, or a failover that loses commits, new rows can get the IDs of delivered ones, and consumers would drop them as duplicates"

// checkEventIDs reports event and task IDs that depend on a counter.
func checkEventIDs(ctx context.Context, src config.Source) ([]ops.Finding, error) {
	switch {
	case src.Copies != nil: // copies have the IDs of their table, which has its own source
	case src.Captured != nil || TableSet(src) == migrate.Rows:
		return checkAdoptedIDs(ctx, src, cmp.Or(src.Captured, src.Table))
	case src.MySQL != nil:
		return checkNativeIDs(ctx, src)
	}
	return nil, nil
}

func checkNativeIDs(ctx context.Context, src config.Source) ([]ops.Finding, error) {
	db, _, err := OpenExistingDB(src)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	column, migration := "event_id", "--set stream --from 2 --to 3"
	if TableSet(src) == migrate.Tasks {
		column, migration = "task_id", "--set tasks --from 1 --to 2"
	}
	var derived bool
	err = db.QueryRowContext(ctx, sqldb.MySQLLacksDefault(tableName(src), column)).Scan(&derived)
	if err != nil || !derived {
		return nil, err
	}
	fix := "set " + column + " in each INSERT, or on MySQL 8.0.13 or later, run only the alter table statement that this prints: outrider migrate sql --dialect mysql " + migration
	return []ops.Finding{{Code: "ids-can-repeat", Fix: fix,
		Message: "a row that is inserted without " + column + " gets an ID that derives from its row ID; " + repeatedIDs}}, nil
}

func checkAdoptedIDs(ctx context.Context, src config.Source, table *rowstore.Table) ([]ops.Finding, error) {
	db, dialect, err := OpenApplicationDB(src)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	catalog := sqldb.New(db, dialect, sqldb.Options{})
	columns, err := catalog.Columns(ctx, table.Name)
	id := cmp.Or(table.EventID, table.ID, "id")
	if !slices.ContainsFunc(columns, func(c sqldb.Column) bool { return strings.EqualFold(c.Name, id) && c.Class == sqldb.Integer }) {
		return nil, err
	}
	if seed, err := readIDSeed(ctx, src); seed == "" {
		return nil, ignoreMissingTable(err)
	}
	// The default comes last, so that no row is sent under a derived ID and then under a stored one.
	alter := "run: alter table " + catalog.QuoteTable(table.Name)
	columnType, fill := "text", "have the application store a UUID in each new row"
	switch dialect {
	case outrider.Postgres:
		columnType, fill = "uuid", alter+" alter column event_uuid set default gen_random_uuid()"
	case outrider.MySQL:
		columnType, fill = "char(36)", alter+" alter column event_uuid set default (uuid())"
	}
	fix := fmt.Sprintf("%s add column event_uuid %s; map it as event_id in all relays; then %s; see docs/guides/adopting.md#unique-event-ids", alter, columnType, fill)
	if table.EventID != "" {
		fix = "when no row is undelivered, map a column of UUIDs as event_id instead"
	}
	return []ops.Finding{{Code: "ids-can-repeat", Fix: fix,
		Message: fmt.Sprintf("the event IDs of table %s come from the integer column %s; if that is a counter, then %s", table.Name, id, repeatedIDs)}}, err
}

// ignoreMissingTable drops the error of a source that has not been migrated, which another check reports.
func ignoreMissingTable(err error) error {
	if err != nil && (sqldb.SQLState(err) == "42P01" || sqldb.IsMySQLError(err, 1146) || strings.Contains(err.Error(), "no such table")) {
		return nil
	}
	return err
}
