package migrate

import (
	"context"
	"database/sql"
	"slices"
	"strings"
)

// extendKeyIndex appends the row ID to the key index on MariaDB. MySQL does that implicitly. Without
// it, each claim of a blocked key reads the key's whole history.
//
// The index is built online, but the statement briefly needs an exclusive lock, behind which writers
// queue. It therefore gives up after one second. The stream works without the change, the store's
// diagnosis reports it, and the next call of Convert tries again.
func extendKeyIndex(ctx context.Context, c *sql.Conn) error {
	var needed bool
	err := c.QueryRowContext(ctx, `select version() like '%MariaDB%' and count(*) = 1 from information_schema.statistics
		where table_schema = database() and table_name = 'outbox_events' and index_name = 'outbox_events_key_idx'`).Scan(&needed)
	if err != nil || !needed {
		return err
	}
	_, err = c.ExecContext(ctx, `alter table outbox_events wait 1 drop index outbox_events_key_idx,
		add index outbox_events_key_idx (order_key(64), id), algorithm = inplace, lock = none`)
	if err != nil && strings.Contains(err.Error(), "Error 1205") {
		return nil
	}
	return err
}

// withoutKeyIndex removes the difference that extendKeyIndex causes.
func withoutKeyIndex(drift []difference) []difference {
	return slices.DeleteFunc(drift, func(d difference) bool {
		return d.what == "index outbox_events.outbox_events_key_idx" && strings.HasSuffix(d.now, "order_key(64),id")
	})
}
