package ops

import (
	"context"
	"maps"

	"github.com/outrider-dev/outrider/store"
)

// maxDeliveryBatchBytes bounds the events that a deliveryBatch holds.
const maxDeliveryBatchBytes = 4 << 20

// deliveryBatch adds the recorded deliveries to events before they are archived,
// because the records are removed with the events.
type deliveryBatch struct {
	recorder store.SQLStore
	write    func(store.Retained) error

	events []store.Retained
	bytes  int
}

func (b *deliveryBatch) add(ctx context.Context, e store.Retained) error {
	b.events, b.bytes = append(b.events, e), b.bytes+e.Size()
	if len(b.events) < store.MaxRows && b.bytes < maxDeliveryBatchBytes {
		return nil
	}
	return b.flush(ctx)
}

func (b *deliveryBatch) flush(ctx context.Context) error {
	events := b.events
	b.events, b.bytes = nil, 0
	var entries []store.Entry
	for i := range events {
		r := &events[i].Record
		for destination, state := range events[i].States {
			entries = append(entries, store.Entry{Destination: destination, Row: r.Row, State: state, CreatedAt: r.CreatedAt})
		}
	}
	records, err := deliveryRecords(ctx, b.recorder, entries)
	if err != nil {
		return err
	}
	next := 0
	for _, e := range events {
		e.States, e.Deliveries = maps.Clone(e.States), make(map[string]store.Delivery, len(e.States))
		for end := next + len(e.States); next < end; next++ {
			entry := &entries[next]
			interpretRecords(entry, records[next])
			e.States[entry.Destination], e.Deliveries[entry.Destination] = entry.State, entry.Delivery
		}
		if err := b.write(e); err != nil {
			return err
		}
	}
	return nil
}

// trimDeliveryRecords does not fail a run, because relays also remove the records.
func (e *execution) trimDeliveryRecords(ctx context.Context) error {
	if !e.DryRun && e.run.Deleted > 0 {
		if err := e.store.TrimDeliveryRecords(ctx); err != nil && ctx.Err() == nil {
			e.cfg.Logger.Warn("could not remove the delivery records of deleted events", "error", err)
		}
	}
	return nil
}
