package pgstore

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

// Reinsert implements store.SQLStore. It also returns "" for an erased event.
func (s *Store) Reinsert(ctx context.Context, destination string, events []store.Retained, overrides map[string]store.Override, record store.ApplyFunc) ([]string, error) {
	return s.recorded(ctx, "reinsert", record, func(tx pgx.Tx) ([]string, error) {
		if err := streamscan.CheckSize(len(events)); err != nil {
			return nil, err
		}
		if err := lockFinished(ctx, tx, destination); err != nil {
			return nil, err
		}
		if err := missing(ctx, tx, destination); err != nil {
			return nil, err
		}
		ids, err := insertCopies(ctx, tx, destination, events)
		if err != nil {
			return nil, err
		}
		if _, err := tx.Exec(ctx, replaySQL, ids, destination); err != nil {
			return nil, err
		}
		rows := streamscan.RowNames(ids)
		return rows, overrideTable.Put(ctx, overrideConn(tx), destination, rows, streamscan.MovedOverrides(events, rows, overrides))
	})
}

// insertCopies returns the id of each event's new row, or 0 if it inserted none.
func insertCopies(ctx context.Context, tx pgx.Tx, destination string, events []store.Retained) ([]int64, error) {
	stored, err := storedEvents(ctx, tx, destination, events)
	if err != nil {
		return nil, err
	}
	ids := make([]int64, len(events))
	var b pgx.Batch
	for i := range events {
		rec := &events[i].Record
		if stored[rec.ID] || expiry.Erased(rec.ContentType) {
			continue
		}
		stored[rec.ID] = true
		b.Queue(`
			insert into outbox_events (event_id, aggregate_type, aggregate_id, event_type, event_key, payload, content_type, headers)
			values ($1::text::uuid, $2, $3, $4, $5, $6, $7, nullif($8, '')::json) returning id`,
			rec.ID, rec.AggregateType, rec.AggregateID, rec.Type, rec.Key, rec.Payload,
			expiry.MarkReinserted(rec, destination), streamscan.EncodeHeaders(rec),
		).QueryRow(func(r pgx.Row) error { return r.Scan(&ids[i]) })
	}
	return ids, tx.SendBatch(ctx, &b).Close()
}

// storedEvents returns the IDs of those events that have a row for the destination.
func storedEvents(ctx context.Context, tx pgx.Tx, destination string, events []store.Retained) (map[string]bool, error) {
	ids := make([]string, len(events))
	for i := range events {
		ids[i] = events[i].Record.ID
	}
	rows, err := tx.Query(ctx, `
		select ids.id, e.content_type from unnest($1::text[]) as ids(id)
		cross join lateral (select distinct content_type from outbox_events where event_id = ids.id::uuid) e`, ids)
	if err != nil {
		return nil, err
	}
	stored := map[string]bool{}
	var id, contentType string
	_, err = pgx.ForEachRow(rows, []any{&id, &contentType}, func() error {
		stored[id] = stored[id] || !expiry.MarkerOf(contentType).Hides(destination)
		return nil
	})
	return stored, err
}
