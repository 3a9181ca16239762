package opsdb

import (
	"context"

	"github.com/outrider-dev/outrider/internal/sqldb"
)

// eraseCanceledReplays completes EraseArchived where it was interrupted, or an earlier release canceled the replay.
func (d Retention) eraseCanceledReplays(ctx context.Context, source string) error {
	ids, err := selectRows(ctx, d.database, sqldb.OneColumn[string],
		`select id from outbox_operations where source = ? and state = 'canceled' and verb = 'replay' and trim_at > 0`, source)
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err := d.EraseArchived(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// EraseArchived removes the archived events from the items of a canceled replay. Only queued items
// have one. They are erased in order, so the last of them shows whether any is left.
func (d Retention) EraseArchived(ctx context.Context, id string) error {
	left, err := selectPage(ctx, d.database, sqldb.OneColumn[bool],
		`select archived is not null from outbox_operation_items where operation = ? and state = 'queued' order by sort_key desc limit 1`, id)
	if len(left) == 0 || !left[0] {
		return err
	}
	return d.execOnItems(ctx, id, `update outbox_operation_items set archived = null where archived is not null and `)
}
