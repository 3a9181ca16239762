package sqldb

import (
	"context"

	"github.com/outrider-dev/outrider"
)

var countTables = map[outrider.Dialect]string{
	outrider.Postgres: `select count(` + OwnTable(`?`) + `)`,
	outrider.MySQL:    `select count(*) from information_schema.tables where table_schema = database() and table_name = ?`,
	outrider.SQLite:   `select count(*) from sqlite_schema where name = ?`,
}

// HasOwnTable reports whether one of Outrider's tables exists. MySQL hides a table from a user
// without any privilege on it.
func HasOwnTable(ctx context.Context, conn Conn, dialect outrider.Dialect, name string) (bool, error) {
	var n int
	err := conn.QueryRowContext(ctx, Rebind(dialect, countTables[dialect]), name).Scan(&n)
	return n > 0, err
}
