package testdb

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"time"

	"github.com/go-sql-driver/mysql"
)

// endMySQLSessions kills the sessions that use a database, and waits until they have ended. It does not read
// information_schema.processlist, which MySQL 9 cannot fill while a running statement has binary data.
func endMySQLSessions(ctx context.Context, server *sql.DB, name string) error {
	unknownThread := &mysql.MySQLError{Number: 1094}
	for ; ; time.Sleep(5 * time.Millisecond) {
		sessions, err := mysqlRows(ctx, server, "SHOW PROCESSLIST")
		sessions = slices.DeleteFunc(sessions, func(s mysqlRow) bool { return s[3].String != name })
		if err != nil || len(sessions) == 0 {
			return err
		}
		for _, s := range slices.DeleteFunc(sessions, mayReadCatalog) {
			if _, err := server.ExecContext(ctx, "KILL "+s[0].String); err != nil && !errors.Is(err, unknownThread) {
				return err
			}
		}
	}
}

// mayReadCatalog reports a brief state in which a session can belong to another test. While MariaDB parses
// a trigger or view for information_schema, it lists the session under the database of that object.
func mayReadCatalog(session mysqlRow) bool {
	state := session[6].String
	return state == "checking permissions" || state == "Opening tables"
}

type mysqlRow = []sql.NullString

// mysqlRows returns the result of a query with any number of columns.
func mysqlRows(ctx context.Context, db *sql.DB, query string) (all []mysqlRow, err error) {
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	for rows.Next() {
		row, dest := make(mysqlRow, len(columns)), make([]any, len(columns))
		for i := range row {
			dest[i] = &row[i]
		}
		if err := rows.Scan(dest...); err != nil {
			return nil, err
		}
		all = append(all, row)
	}
	return all, rows.Err()
}
