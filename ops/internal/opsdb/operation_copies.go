package opsdb

import (
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/text/errtext"
)

// OperationsWithItems returns the IDs of the previews and operations that are not trimmed.
func (d Retention) OperationsWithItems(ctx context.Context, source string) ([]string, error) {
	return selectRows(ctx, d.database, sqldb.OneColumn[string], `select id from outbox_operations where source = ? and (finished_at = 0 or trim_at > 0)`, source)
}

// ItemsWithCopies returns the next items that have an error or belong to an edit.
func (d Retention) ItemsWithCopies(ctx context.Context, operation, after string, limit int) ([]Item, error) {
	return selectPage(ctx, d.database, (*Item).columns, selectItem+`operation = ? and sort_key > ?
		and (error not in ('', ?) or state = 'failed' and detail <> ? or edit = operation) order by sort_key limit ?`,
		operation, after, errtext.Erased, errtext.Erased, limit)
}

// EraseCopies erases the errors of one or more items of an operation and, if edit
// is set, the operation's payload.
func (d Retention) EraseCopies(ctx context.Context, items []Item, edit bool) error {
	return d.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		// Runners also lock the operation before its items.
		if _, err := d.exec(ctx, tx, `update outbox_operations set writes = writes + 1 where id = ?`, items[0].Operation); err != nil {
			return err
		}
		args := []any{errtext.Erased, errtext.Erased}
		query := `update outbox_operation_items set error = case when error = '' then error else ? end,
			detail = case when state = 'failed' then ? else detail end where ` + matchItems(&args, items)
		if _, err := d.exec(ctx, tx, query, args...); err != nil || !edit {
			return err
		}
		return d.EraseEdit(ctx, tx, StoredEdit{Operation: items[0].Operation})
	})
}
