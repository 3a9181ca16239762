package migrate

import (
	"context"
	"database/sql"
	"slices"
	"strconv"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// extendKeyIndex appends the row ID to the key index on MariaDB. MySQL does that implicitly. Without
// it, each claim of a blocked key reads the key's whole history.
//
// The index is built online, but the statement briefly needs an exclusive lock, behind which writers
// queue. It therefore gives up after one second. The stream works without the change, the store's
// diagnosis reports it, and the next call of Convert tries again.
func extendKeyIndex(ctx context.Context, c *sql.Conn) error {
	err := replaceKeyIndex(ctx, c, 1, "order_key(64), id")
	if sqldb.IsLockTimeout(err) {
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

// restoreKeyIndex undoes extendKeyIndex, because earlier releases refuse a changed index.
func restoreKeyIndex(ctx context.Context, c *sql.Conn) error {
	return replaceKeyIndex(ctx, c, 2, "order_key(64)")
}

// replaceKeyIndex gives MariaDB's key index new columns if it has n columns now.
func replaceKeyIndex(ctx context.Context, c *sql.Conn, n int, columns string) error {
	var needed bool
	err := c.QueryRowContext(ctx, `select version() like '%MariaDB%' and count(*) = `+strconv.Itoa(n)+` from information_schema.statistics
		where table_schema = database() and table_name = 'outbox_events' and index_name = 'outbox_events_key_idx'`).Scan(&needed)
	if err != nil || !needed {
		return err
	}
	_, err = c.ExecContext(ctx, `alter table outbox_events wait 1 drop index outbox_events_key_idx,
		add index outbox_events_key_idx (`+columns+`), algorithm = inplace, lock = none`)
	return err
}
