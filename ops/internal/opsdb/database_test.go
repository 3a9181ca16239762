package opsdb

import (
	"context"
	"database/sql"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestTransactionIsRepeatedAfterAConflict(t *testing.T) {
	t.Parallel()
	db, err := sql.Open("mysql", testdb.MySQLDriverDSN(t, testdb.MySQL(t)))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), `create table t (n int)`); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		code                     uint16
		failures, calls, allRows int
	}{{1213, 2, 3, 1}, {1213, 99, 10, 1}, {1205, 1, 1, 1}} {
		calls, rows := 0, 0
		err := (&database{db: db, dialect: outrider.MySQL}).Transact(t.Context(), func(ctx context.Context, tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, `insert into t values (1)`)
			if calls++; calls <= c.failures {
				return &mysql.MySQLError{Number: c.code}
			}
			return err
		})
		if failed := sqldb.IsMySQLError(err, int(c.code)); failed != (c.calls <= c.failures) || calls != c.calls {
			t.Errorf("%+v: %d calls, error %v", c, calls, err)
		}
		if err := db.QueryRowContext(t.Context(), `select count(*) from t`).Scan(&rows); err != nil || rows != c.allRows {
			t.Errorf("%+v: %d rows, error %v", c, rows, err)
		}
	}
}
