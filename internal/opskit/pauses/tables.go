package pauses

import (
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// ReportingTables returns the tables of a database for which processes have written a Report. It requires outbox_samples.
func ReportingTables(ctx context.Context, db *sql.DB, dialect outrider.Dialect) ([]Table, error) {
	rows, err := db.QueryContext(ctx, sqldb.Rebind(dialect, `select distinct table_name from outbox_samples where tier = ?`), reportTier)
	if err != nil {
		return nil, err
	}
	return sqldb.Collect(rows, func(t *Table) []any {
		t.DB, t.Dialect = db, dialect
		return []any{&t.Name}
	})
}
