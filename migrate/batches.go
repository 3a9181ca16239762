package migrate

import (
	"context"
	"database/sql"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider"
)

// refuseOpenBatches keeps Down from dropping the tasks that wait in the rows of batches, and from reviving the members of canceled ones.
func (m *migrator) refuseOpenBatches(ctx context.Context, c *sql.Conn) error {
	const table = "outbox_task_batches"
	if m.Set != Tasks || m.To > slices.IndexFunc(m.files, func(f file) bool { return f.name == "batches" }) {
		return nil
	}
	var n int
	if err := c.QueryRowContext(ctx, m.exists(table)).Scan(&n); err != nil || n == 0 {
		return err
	}
	if err := c.QueryRowContext(ctx, "select count(*) from "+table+" where ended_at is null").Scan(&n); err != nil || n == 0 {
		return err
	}
	return outrider.WithHint(fmt.Errorf("%w: table %s has batches that have not ended (%d), and the tasks that follow them would be lost", ErrPending, table, n),
		"let workers end them; outrider status --tasks lists them. To drop them instead, add --force")
}
