package mystore

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// pipeline implements rowstore.Config.Pipeline with one multi-statement query. The server stops at
// the first error and leaves the transaction open.
func pipeline(ctx context.Context, conn *sql.Conn, statements []string, args [][]any) error {
	statements = slices.Concat([]string{`begin`}, statements, []string{`commit`})
	err := conn.Raw(func(driverConn any) error {
		return execAll(ctx, driverConn, statements, slices.Concat(args...))
	})
	if err != nil {
		if _, rollbackErr := conn.ExecContext(ctx, `rollback`); rollbackErr != nil {
			sqldb.DiscardConn(conn)
		}
	}
	return err
}

// execAll calls the driver directly, because database/sql hides the number of results. A proxy that
// runs only the first statement must not appear to have committed.
func execAll(ctx context.Context, driverConn any, statements []string, args []any) error {
	conn, ok := driverConn.(interface {
		driver.ExecerContext
		driver.NamedValueChecker
	})
	if !ok {
		return fmt.Errorf("a connection of type %T cannot run several statements", driverConn)
	}
	values := make([]driver.NamedValue, len(args))
	for i, arg := range args {
		values[i] = driver.NamedValue{Ordinal: i + 1, Value: arg}
		if err := conn.CheckNamedValue(&values[i]); err != nil {
			return err
		}
	}
	result, err := conn.ExecContext(ctx, strings.Join(statements, `; `), values)
	if err != nil {
		return err
	}
	if all, ok := result.(mysql.Result); !ok || len(all.AllRowsAffected()) != len(statements) {
		return fmt.Errorf("the server did not answer each of %d statements", len(statements))
	}
	return nil
}
