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
	operations, err := operationsOf(ctx, db, table, items)
	if err != nil {
		return nil, err
	}
	var history []EventOperation
	for _, item := range items {
		op := operations[item.Operation]
		history = append(history, EventOperation{Operation: op.ID, Verb: op.verb(), RequestedBy: op.RequestedBy, ApprovedBy: op.ApprovedBy,
			Reason: op.Reason, Target: op.Target, OperationItem: visibleItem(ctx, item)})
	}
	return history, nil
}

// operationsOf returns the operations of some items by ID.
func operationsOf(ctx context.Context, db *opsdb.DB, table string, items []opsdb.Item) (map[string]*storedOperation, error) {
	rows, err := db.Operations.GetAll(ctx, table, convertAll(items, func(i opsdb.Item) string { return i.Operation }))
	if err != nil {
		return nil, wrap("read the operations", err)
	}
	operations := make(map[string]*storedOperation, len(rows))
	for n := range rows {
		if operations[rows[n].ID], err = decodeOperation(&rows[n]); err != nil {
			return nil, err
		}
	}
	return operations, nil
}

// editedPayloads returns the payloads that some items send, by Item.Edit.
func (o *Operations) editedPayloads(ctx context.Context, items []opsdb.Item) (map[string][]byte, error) {
	payloads, err := o.db.Operations.Payloads(ctx, convertAll(items, func(i opsdb.Item) string { return i.Edit }))
	return payloads, wrap("read the edited payloads", err)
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
	applied = slices.DeleteFunc(applied, func(i opsdb.Item) bool { return i.ReplayCount == 0 })
	operations, err := operationsOf(ctx, q.db, q.cfg.Table, applied)
	if err != nil {
		return nil, err
	}
	found := releases{}
	for _, i := range applied {
		id := deliveryID{i.Destination, i.EventID}
		found[id] = append(found[id], release{i, operations[i.Operation].Target})
	}
	return found, nil
}
