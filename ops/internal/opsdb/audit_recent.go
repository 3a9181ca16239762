package opsdb

import (
	"context"
	"database/sql"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Lock makes other appends wait until tx ends.
func (d Audit) Lock(ctx context.Context, tx outrider.Execer) error {
	upsert := `on conflict (id) do update set`
	if d.dialect == outrider.MySQL {
		upsert = `on duplicate key update`
	}
	_, err := d.exec(ctx, tx, `insert into outbox_audit_head (id, entries, recorded_at, hash) values (1, 0, 0, '') `+
		upsert+` entries = outbox_audit_head.entries`)
	return err
}

type rowsReader interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// RecentRequests returns the actor and details of a table's retries, skips and starts
// of operations within a period. It uses tx if that can return rows; tx can be nil.
func (d Audit) RecentRequests(ctx context.Context, tx outrider.Execer, table string, period time.Duration) ([]AuditRow, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reader, ok := tx.(rowsReader)
	if !ok {
		reader = d.db
	}
	// The time has no index. The subquery reads backward, and stops at the period's start.
	rows, err := reader.QueryContext(ctx, d.render(`select actor, action, details from outbox_audit
		where id > coalesce((select id from outbox_audit where recorded_at < {now} - ? order by id desc limit 1), 0)
		and table_name = ? and (action in ('retry', 'skip') or action like '%.start')`), period.Microseconds(), storable(table, MaxName))
	if err != nil {
		return nil, err
	}
	return sqldb.Collect(rows, func(r *AuditRow) []any { return []any{&r.Actor, &r.Action, &r.Details} })
}
