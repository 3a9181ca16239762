package ops

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

// eraseSegment is SQLStore.ErasePayloads, and also erases the payloads that edit operations
// keep for the same events.
func (e *execution) eraseSegment(ctx context.Context, s store.Segment, record store.TxFunc) error {
	edits, err := e.db.Retention.StoredEdits(ctx, e.cfg.Job)
	if err != nil {
		return wrap("list edited payloads", err)
	}
	return e.store.ErasePayloads(ctx, s, func(ctx context.Context, tx outrider.Execer) error {
		for _, edit := range edits {
			if !slices.Contains(s.Rows, edit.Row) {
				continue
			}
			if err := e.db.Retention.EraseEdit(ctx, tx, edit); err != nil {
				return wrap("erase an edited payload", err)
			}
		}
		return record(ctx, tx)
	})
}
