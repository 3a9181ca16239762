package opsdb

import (
	"context"
	"database/sql"
)

// CountAfter counts the entries of a table and an action that follow id. After
// Append in tx, no other transaction can add one.
func (d Audit) CountAfter(ctx context.Context, tx *sql.Tx, id int64, table, action string) (n int, err error) {
	err = tx.QueryRowContext(ctx, d.render(`select count(*) from outbox_audit where id > ? and table_name = ? and action = ?`),
		id, storable(table, MaxName), action).Scan(&n)
	return n, err
}
