package pgstore

import (
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/sqldb/pglogin"
)

// pipeline implements rowstore.Config.Pipeline. The statements before a Sync message form an
// implicit transaction, so it sends no BEGIN, COMMIT or ROLLBACK.
func pipeline(ctx context.Context, conn *sql.Conn, statements []string, args [][]any) error {
	var batch pgx.Batch
	for i, statement := range statements {
		batch.Queue(statement, args[i]...)
	}
	return conn.Raw(func(driverConn any) error {
		c, err := pglogin.Underlying(driverConn)
		if err != nil {
			return err
		}
		return c.SendBatch(ctx, &batch).Close()
	})
}
