package pgstore

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
)

// pipeline implements rowstore.Config.Pipeline. The statements before a Sync message form an
// implicit transaction, so it sends no BEGIN, COMMIT or ROLLBACK.
func pipeline(ctx context.Context, conn *sql.Conn, statements []string, args [][]any) error {
	var batch pgx.Batch
	for i, statement := range statements {
		batch.Queue(statement, args[i]...)
	}
	return conn.Raw(func(driverConn any) error {
		c, ok := driverConn.(*stdlib.Conn)
		if !ok {
			return fmt.Errorf("a connection of type %T has no pipeline", driverConn)
		}
		return c.Conn().SendBatch(ctx, &batch).Close()
	})
}
