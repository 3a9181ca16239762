package testdb

import (
	"context"
	"database/sql"
)

// mysqlSessions returns the IDs of the sessions that use a database. It does not read
// information_schema.processlist, which MySQL 9 cannot fill while a running statement has binary data.
func mysqlSessions(ctx context.Context, db *sql.DB, name string) (ids []int64, err error) {
	rows, err := db.QueryContext(ctx, "SHOW PROCESSLIST")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns() // MariaDB has one more than MySQL
	if err != nil {
		return nil, err
	}
	var id int64
	var database sql.NullString
	dest := make([]any, len(columns))
	for i := range dest {
		dest[i] = new(sql.RawBytes)
	}
	dest[0], dest[3] = &id, &database
	for rows.Next() {
		if err := rows.Scan(dest...); err != nil {
			return nil, err
		}
		if database.String == name {
			ids = append(ids, id)
		}
	}
	return ids, rows.Err()
}
