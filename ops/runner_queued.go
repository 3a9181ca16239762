package ops

import (
	"context"

	"github.com/outrider-dev/outrider/ops/internal/opsdb"
	"github.com/outrider-dev/outrider/store"
)

// observeCancellations records the outcomes of the tasks whose cancellation was requested.
func (r *operationRun) observeCancellations(ctx context.Context, q *releaseQueue, items []opsdb.Item, entries map[string]store.Entry) error {
	changes := opsdb.ItemChanges{}
	for _, i := range items {
		switch e, found := entries[i.Row]; {
		case !found:
			changes.Add(i, opsdb.ItemSkipped, "the task was deleted, so its outcome is unknown")
		case isReplaced(i, e):
			changes.Add(i, opsdb.ItemSkipped, replacedBy(e))
		case cancelRequested(e):
			q.waitingFor = "the cancellation of row " + e.Row + " is requested, but its handler has not ended"
		case e.State == store.Discarded:
			changes.Add(i, opsdb.ItemSucceeded, "")
		default:
			changes.Add(i, opsdb.ItemSkipped, "not canceled: "+describeState(e))
		}
	}
	if len(changes) == 0 {
		return nil
	}
	return r.save(ctx, changes)
}

// failStillScheduled fails the items of the scheduled events that the store could not change, and returns the others.
func (r *operationRun) failStillScheduled(ctx context.Context, unchanged []opsdb.Item) (others []opsdb.Item, err error) {
	if len(unchanged) == 0 {
		return nil, nil
	}
	entries, err := r.ops.currentEntries(ctx, unchanged)
	if err != nil {
		return nil, err
	}
	changes := opsdb.ItemChanges{}
	for _, i := range unchanged {
		if e := entries[i.Row]; staysScheduled(e) {
			changes.Add(i, opsdb.ItemFailed, stillScheduled+whyStillScheduled(e))
		} else {
			others = append(others, i)
		}
	}
	if len(changes) == 0 {
		return others, nil
	}
	return others, r.save(ctx, changes)
}

// stillScheduled begins the detail of an item that failStillScheduled has failed.
const stillScheduled = "the event is still scheduled: "
