package opsdb

import (
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// selectPage is selectRows for a query that reads a page in the order of an index. Without
// statistics for new rows, PostgreSQL would read and sort all remaining rows for each page.
func selectPage[T any](ctx context.Context, d *database, columns func(*T) []any, query string, args ...any) (page []T, err error) {
	if d.dialect != outrider.Postgres {
		return selectRows(ctx, d, columns, query, args...)
	}
	err = d.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		if _, err := tx.ExecContext(ctx, `set local enable_sort = off`); err != nil {
			return err
		}
		rows, err := tx.QueryContext(ctx, d.render(query), args...)
		if err == nil {
			page, err = sqldb.Collect(rows, columns)
		}
		return err
	})
	return page, err
}
