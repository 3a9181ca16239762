package opsdb

import (
	"context"
	"database/sql"
)

// CountAuditRowsAfter counts the entries of a table and an action that follow id. After
// AppendAudit in tx, no other transaction can add one.
func (d *DB) CountAuditRowsAfter(ctx context.Context, tx *sql.Tx, id int64, table, action string) (n int, err error) {
	err = tx.QueryRowContext(ctx, d.render(`select count(*) from outbox_audit where id > ? and table_name = ? and action = ?`),
		id, storable(table, MaxName), action).Scan(&n)
	return n, err
}
