package logstore

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

// Reinsert implements store.SQLStore. It also returns "" for an erased event.
func (s *Store) Reinsert(ctx context.Context, destination string, events []store.Retained, overrides map[string]store.Override, record store.ApplyFunc) ([]string, error) {
	return s.writeRecorded(ctx, "reinsert", record, func(t *tx) (_ []string, err error) {
		if err := cmp.Or(streamscan.CheckSize(len(events)), missing(t, destination)); err != nil {
			return nil, err
		}
		ids := make([]int64, len(events))
		var inserted []row
		for i := range events {
			rec := events[i].Record
			if ids[i], err = s.reinsert(t, destination, &rec); err != nil {
				return nil, err
			}
			if rec.Lane = laneOf(ids[i], rec.Key); ids[i] != 0 {
				inserted = append(inserted, row{eventRef: eventRef{id: ids[i]}, rec: rec})
			}
		}
		if err := insertReplays(t, destination, inserted); err != nil {
			return nil, err
		}
		rows := streamscan.RowNames(ids)
		return rows, s.putOverrides(t, destination, rows, streamscan.MovedOverrides(events, rows, overrides))
	})
}

// reinsert returns the ID of the new row, or 0 if the event is erased or still in the table.
func (db *database) reinsert(t *tx, destination string, rec *outrider.Record) (id int64, err error) {
	stored := false
	query, args := db.withEventID(`e.content_type`, rec.ID, store.MaxRows)
	err = t.rows(func(r *sql.Rows) error {
		var contentType string
		err := r.Scan(&contentType)
		stored = stored || !expiry.MarkerOf(contentType).Hides(destination)
		return err
	}, query, args...)
	if err != nil || stored || expiry.Erased(rec.ContentType) {
		return 0, err
	}
	const columns = `aggregate_type, aggregate_id, event_type, event_key, payload, content_type, headers, event_id`
	args = []any{rec.AggregateType, rec.AggregateID, rec.Type, rec.Key, rec.Payload, expiry.MarkReinserted(rec, destination), streamscan.EncodeHeaders(rec)}
	if db.dialect.kind == outrider.SQLite {
		err = t.row([]any{&id}, `insert into outbox_events (`+columns+`, created_at) values (?, ?, ?, ?, ?, ?, nullif(?, ''), ?, ?) returning id`,
			append(args, rec.ID, t.now)...)
		return id, err
	}
	eventID, ok := rowid.ParseUUID(rec.ID)
	if !ok {
		return 0, fmt.Errorf("the event ID %q of archived row %s is not a UUID", rec.ID, rec.Row)
	}
	result, err := t.conn().ExecContext(t.ctx, `insert into outbox_events (`+columns+`) values (?, ?, ?, ?, ?, ?, nullif(?, ''), ?)`, append(args, eventID[:])...)
	if err != nil {
		return 0, err
	}
	return result.LastInsertId()
}
