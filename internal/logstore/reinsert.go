package logstore

import (
	"cmp"
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/expiry"
	"github.com/outrider-dev/outrider/internal/streamscan"
	"github.com/outrider-dev/outrider/store"
)

var _ store.Reinserter = (*Store)(nil)

// Reinsert implements store.Reinserter. It also returns "" for an erased event.
func (s *Store) Reinsert(ctx context.Context, destination string, events []store.Retained, overrides map[string]store.Override, record store.ApplyFunc) ([]string, error) {
	return s.recorded(ctx, "reinsert", record, func(t *tx) (_ []string, err error) {
		if err := cmp.Or(streamscan.CheckSize(len(events)), missing(t, destination)); err != nil {
			return nil, err
		}
		ids := make([]int64, len(events))
		for i := range events {
			if ids[i], err = reinsert(t, destination, &events[i].Record); err != nil {
				return nil, err
			}
		}
		rows := streamscan.RowNames(ids)
		return rows, s.overrides().Put(context.WithoutCancel(ctx), t.overrideConn(), destination, rows, streamscan.MovedOverrides(events, rows, overrides))
	})
}

// reinsert returns the id of the new row, or 0 if it inserted none.
func reinsert(t *tx, destination string, rec *outrider.Record) (id int64, err error) {
	stored := false
	err = t.rows(func(r *sql.Rows) error {
		var contentType string
		err := r.Scan(&contentType)
		stored = stored || !expiry.MarkerOf(contentType).Hides(destination)
		return err
	}, `select content_type from outbox_events where event_id = ?`, rec.ID)
	if err != nil || stored || expiry.Erased(rec.ContentType) {
		return 0, err
	}
	err = t.row([]any{&id}, `
		insert into outbox_events (event_id, aggregate_type, aggregate_id, event_type, event_key, payload, content_type, headers, created_at)
		values (?, ?, ?, ?, ?, ?, ?, nullif(?, ''), ?) returning id`,
		rec.ID, rec.AggregateType, rec.AggregateID, rec.Type, rec.Key, rec.Payload,
		expiry.MarkReinserted(rec, destination), streamscan.EncodeHeaders(rec), t.now)
	if err != nil {
		return 0, err
	}
	return id, replay(t, destination, id)
}
