package ops

import (
	"context"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

// eventOperations returns the operations that changed an event, oldest first.
func eventOperations(ctx context.Context, db *opsdb.DB, table, eventID string) ([]EventOperation, error) {
	items, err := db.AppliedItems(ctx, table, []string{eventID})
	if err != nil && !db.LacksOperations(ctx) {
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

// lastReleases has the item that most recently released each event.
type lastReleases map[deliveryID]opsdb.Item

func (l lastReleases) of(i opsdb.Item) opsdb.Item { return l[deliveryID{i.Destination, i.EventID}] }

func (o *Operations) lastReleases(ctx context.Context, eventIDs []string) (lastReleases, error) {
	applied, err := o.db.AppliedItems(ctx, o.cfg.Table, eventIDs)
	last := lastReleases{}
	for _, i := range applied {
		if i.ReplayCount > last.of(i).ReplayCount {
			last[deliveryID{i.Destination, i.EventID}] = i
		}
	}
	return last, wrap("read earlier operations", err)
}
