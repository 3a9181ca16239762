package opsdb

import (
	"context"
	"database/sql"
	"errors"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

// Retention finds the events that bulk operations still need, and removes their expired data.
type Retention struct{ *database }

// Hold is a reason for which unfinished operations need finished events.
type Hold struct{ operations, items string }

const unfinished = `o.state in ('awaiting_approval', 'canary', 'running', 'paused')`

var (
	// HoldToChange covers the events that a replay or restore has yet to change.
	HoldToChange = Hold{operations: `o.verb in ('replay', 'restore') and ` + unfinished, items: ItemQueued}
	// HoldToObserve covers released events whose outcome is not recorded yet.
	// Deleting one would remove the evidence of its delivery.
	HoldToObserve = Hold{operations: `o.released > 0 and ` + unfinished, items: ItemReleased}
)

// HoldsRows reports whether any operation can have such a hold.
func (d Retention) HoldsRows(ctx context.Context, source string, h Hold) (bool, error) {
	ids, err := selectRows(ctx, d.database, sqldb.OneColumn[string], `select id from outbox_operations o where source = ? and `+h.operations, source)
	return len(ids) > 0, err
}

// HeldRows returns those of rows that the hold covers.
func (d Retention) HeldRows(ctx context.Context, source string, h Hold, rows []string) ([]string, error) {
	args := []any{h.items, source}
	query := `select row_id from outbox_operation_items i where i.state = ?
		and ? = (select source from outbox_operations o where o.id = i.operation and ` + h.operations + `)
		and row_id in ` + inList(&args, rows)
	return selectRows(ctx, d.database, sqldb.OneColumn[string], query, args...)
}

// StoredEdit is an edit operation that still has its payload.
type StoredEdit struct{ Operation, Row string }

// StoredEdits lists the edits of a source's events.
func (d Retention) StoredEdits(ctx context.Context, source string) ([]StoredEdit, error) {
	return selectRows(ctx, d.database, func(e *StoredEdit) []any { return []any{&e.Operation, &e.Row} }, `
		select id, coalesce((select row_id from outbox_operation_items where operation = o.id order by sort_key limit 1), '')
		from outbox_operations o where source = ? and verb = 'edit' and payload is not null`, source)
}

// EraseEdit removes the payload of an edit.
func (d Retention) EraseEdit(ctx context.Context, tx outrider.Execer, e StoredEdit) error {
	_, err := d.exec(ctx, tx, `update outbox_operations set payload = null where id = ?`, e.Operation)
	return err
}

// TrimOperations deletes expired previews, and the items and payloads of operations
// whose history period has passed. It also erases the archived events of canceled replays.
func (d Retention) TrimOperations(ctx context.Context, source string) error {
	ids, err := selectRows(ctx, d.database, sqldb.OneColumn[string], `select id from outbox_operations where source = ? and trim_at between 1 and {now}`, source)
	if err != nil {
		return err
	}
	for _, id := range ids {
		var due bool // checked under the lock, because a start may have been in progress
		err := Operations(d).Update(ctx, source, id, func(_ context.Context, _ *sql.Tx, o *Operation) error {
			due = !o.TrimAt.IsZero() && !o.TrimAt.After(o.Now)
			return nil
		})
		if err == nil && due {
			err = d.TrimOperation(ctx, id)
		}
		if err != nil && !errors.Is(err, sql.ErrNoRows) {
			return err
		}
	}
	return d.eraseCanceledReplays(ctx, source)
}

// TrimOperation deletes the items and payload of an operation in small batches, and
// the operation itself if it never started.
func (d Retention) TrimOperation(ctx context.Context, id string) error {
	if err := d.execOnItems(ctx, id, `delete from outbox_operation_items where `); err != nil {
		return err
	}
	if err := d.execAlone(ctx, `delete from outbox_operations where id = ? and started_at = 0`, id); err != nil {
		return err
	}
	return d.execAlone(ctx, `update outbox_operations set payload = null, trim_at = 0 where id = ?`, id)
}

// execOnItems appends a condition to statement, and runs it for each batch of an operation's items, in order.
func (d Retention) execOnItems(ctx context.Context, id, statement string) error {
	for after := ""; ; {
		keys, err := selectPage(ctx, d.database, sqldb.OneColumn[string],
			`select sort_key from outbox_operation_items where operation = ? and sort_key > ? order by sort_key limit 1000`, id, after)
		if err != nil {
			return err
		}
		if len(keys) == 0 {
			return nil
		}
		after = keys[len(keys)-1]
		if err := d.execAlone(ctx, statement+`operation = ? and sort_key between ? and ?`, id, keys[0], after); err != nil {
			return err
		}
	}
}
