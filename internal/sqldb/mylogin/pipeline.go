package mylogin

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

// Pipeline implements rowstore.Config.Pipeline with one multi-statement query. The server stops at
// the first error and leaves the transaction open.
func Pipeline(ctx context.Context, conn *sql.Conn, statements []string, args [][]any) error {
	statements = slices.Concat([]string{`begin`}, statements, []string{`commit`})
	_, err := SendAll(ctx, conn, statements, slices.Concat(args...))
	if err != nil {
		if _, rollbackErr := conn.ExecContext(ctx, `rollback`); rollbackErr != nil {
			sqldb.DiscardConn(conn)
		}
	}
	return err
}

// SendAll runs statements in one round trip, and returns the number of rows that each has matched.
func SendAll(ctx context.Context, conn *sql.Conn, statements []string, args []any) (matched []int64, err error) {
	err = conn.Raw(func(driverConn any) (err error) {
		matched, err = execAll(ctx, driverConn, statements, args)
		return err
	})
	return matched, err
}

// execAll calls the driver directly, because database/sql hides the number of results. A proxy that
// runs only the first statement must not appear to have committed.
func execAll(ctx context.Context, driverConn any, statements []string, args []any) ([]int64, error) {
	conn, ok := driverConn.(interface {
		driver.ExecerContext
		driver.NamedValueChecker
	})
	if !ok {
		return nil, fmt.Errorf("a connection of type %T cannot run several statements", driverConn)
	}
	values := make([]driver.NamedValue, len(args))
	for i, arg := range args {
		values[i] = driver.NamedValue{Ordinal: i + 1, Value: arg}
		if err := conn.CheckNamedValue(&values[i]); err != nil {
			return nil, err
		}
	}
	result, err := conn.ExecContext(ctx, strings.Join(statements, `; `), values)
	if err != nil {
		return nil, err
	}
	all, ok := result.(mysql.Result)
	if !ok || len(all.AllRowsAffected()) != len(statements) {
		return nil, fmt.Errorf("the server did not answer each of %d statements", len(statements))
	}
	return all.AllRowsAffected(), nil
}
