package sqldb

import (
	"context"
	"database/sql"
)

// Query calls scan for each row of a query, which it sends unchanged. If scan is nil, the rows are
// discarded.
func Query(ctx context.Context, conn Conn, scan func(*sql.Rows) error, query string, args ...any) error {
	rows, err := conn.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close() // Err reports any failure
	for rows.Next() {
		if scan == nil {
			continue
		}
		if err := scan(rows); err != nil {
			return err
		}
	}
	return rows.Err()
}

// Collect scans each row into the columns of a new T, and closes rows.
func Collect[T any](rows *sql.Rows, columns func(*T) []any) ([]T, error) {
	defer rows.Close()
	var all []T
	for rows.Next() {
		var row T
		if err := rows.Scan(columns(&row)...); err != nil {
			return nil, err
		}
		all = append(all, row)
	}
	return all, rows.Err()
}

// OneColumn is the argument of Collect for a query that returns a single column.
func OneColumn[T any](value *T) []any { return []any{value} }
