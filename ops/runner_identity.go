package ops

import (
	"context"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// holdsItems returns the store.ApplyParams.Holds for previewed events. A row ID does not identify
// them, because the replacement of a task reuses its row.
func holdsItems(items []opsdb.Item) func(row, eventID string) bool {
	ids := make(map[string]string, len(items))
	for _, i := range items {
		ids[i.Row] = i.EventID
	}
	return func(row, eventID string) bool { return ids[row] == opsdb.ItemEventID(eventID) }
}

// holdsEntries is holdsItems for entries that were just read.
func holdsEntries(entries []store.Entry) func(row, eventID string) bool {
	return holdsItems(convertAll(entries, func(e store.Entry) opsdb.Item {
		return opsdb.Item{Row: e.Row, EventID: opsdb.ItemEventID(e.EventID)}
	}))
}

// isReplaced reports whether the row of a previewed task holds another one.
func isReplaced(i opsdb.Item, e store.Entry) bool {
	return e.Task != nil && i.EventID != opsdb.ItemEventID(e.EventID)
}

func replacedBy(e store.Entry) string { return "the application replaced the task with " + e.EventID }

// skipUnchanged records why the store has not changed some events.
func (r *operationRun) skipUnchanged(ctx context.Context, items []opsdb.Item) error {
	if len(items) == 0 {
		return nil
	}
	entries, err := r.ops.currentEntries(ctx, items)
	if err != nil {
		return err
	}
	changes := opsdb.ItemChanges{}
	for _, i := range items {
		switch e := entries[i.Row]; {
		case isReplaced(i, e):
			changes.Add(i, opsdb.ItemSkipped, replacedBy(e))
		case failureHandlerRuns(e):
			changes.Add(i, opsdb.ItemSkipped, failureRunningReason)
		case isSuperseded(e):
			changes.Add(i, opsdb.ItemSkipped, supersededReason)
		default:
			changes.Add(i, opsdb.ItemSkipped, "the event changed after the operation started")
		}
	}
	return r.save(ctx, changes)
}
