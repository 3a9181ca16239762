package ops

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// eventOperations returns the operations that changed an event, oldest first.
func eventOperations(ctx context.Context, db *opsdb.DB, table, eventID string) ([]EventOperation, error) {
	items, err := db.Items.Applied(ctx, table, []string{eventID})
	if err != nil && !db.Operations.Missing(ctx) {
		return nil, wrap("read the event's operations", err)
	}
	var history []EventOperation
	for _, item := range items {
		op, err := readOperation(ctx, db, table, item.Operation)
		if err != nil {
			return nil, err
		}
		history = append(history, EventOperation{Operation: op.ID, Verb: op.verb(), RequestedBy: op.RequestedBy, ApprovedBy: op.ApprovedBy,
			Reason: op.Reason, Target: op.Target, OperationItem: visibleItem(ctx, item)})
	}
	return history, nil
}

// deliveryID identifies an event for one destination, also after archiving.
type deliveryID struct{ destination, eventID string }

// release is an item that made its event due.
type release struct {
	opsdb.Item
	target string // of a reroute
}

// releases has the releases of each event, oldest first.
type releases map[deliveryID][]release

func (r releases) last(i opsdb.Item) (last release) {
	if list := r[deliveryID{i.Destination, i.EventID}]; len(list) > 0 {
		last = list[len(list)-1]
	}
	return last
}

// storedEdit returns the edit whose payload the next release sends, or "". The payload is
// removed with the items of the edit.
func (r releases) storedEdit(i opsdb.Item) string {
	edit := r.last(i).Edit
	if !slices.ContainsFunc(r[deliveryID{i.Destination, i.EventID}], func(r release) bool { return r.Operation == edit }) {
		return ""
	}
	return edit
}

func (q *Queries) releases(ctx context.Context, eventIDs []string) (releases, error) {
	applied, err := q.db.Items.Applied(ctx, q.cfg.Table, convertAll(eventIDs, opsdb.ItemEventID))
	if err != nil && !q.db.Operations.Missing(ctx) {
		return nil, wrap("read earlier operations", err)
	}
	found, operations := releases{}, map[string]*storedOperation{}
	for _, i := range applied {
		if i.ReplayCount == 0 {
			continue
		}
		if operations[i.Operation] == nil {
			if operations[i.Operation], err = readOperation(ctx, q.db, q.cfg.Table, i.Operation); err != nil {
				return nil, err
			}
		}
		id := deliveryID{i.Destination, i.EventID}
		found[id] = append(found[id], release{i, operations[i.Operation].Target})
	}
	return found, nil
}
