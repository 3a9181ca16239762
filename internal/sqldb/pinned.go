package sqldb

import (
	"context"
	"database/sql"
	"database/sql/driver"
)

// Reusable applies the checks of a pool to a connection that its user keeps between calls, and closes
// the connection if it fails them. The server may have closed it, or the driver, because the context
// of the previous call ended just as its statement succeeded.
func Reusable(ctx context.Context, c *sql.Conn) bool {
	return c.Raw(func(conn any) error {
		if r, ok := conn.(driver.SessionResetter); ok && r.ResetSession(ctx) != nil {
			return driver.ErrBadConn
		}
		return nil
	}) == nil
}
