package logstore

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

// Apply implements store.SQLStore.
func (s *Store) Apply(ctx context.Context, p store.ApplyParams, record store.ApplyFunc) ([]string, error) {
	ids, err := streamscan.CheckApply(p)
	if err != nil {
		return nil, s.errorf("apply: %w", err)
	}
	return s.writeRecorded(ctx, "apply", record, func(t *tx) (_ []string, err error) {
		var changed []int64
		if p.Action == store.Restore || p.Action == store.Replay {
			changed, err = s.revive(t.bind(ctx), t, p, ids)
		} else {
			changed, err = resolveFailed(t, p, ids)
		}
		if err != nil {
			return nil, err
		}
		rows := streamscan.RowNames(changed)
		return rows, s.putOverrides(t, p.Destination, rows, p.Overrides)
	})
}

// writeRecorded runs change and record in one transaction.
func (s *Store) writeRecorded(ctx context.Context, action string, record store.ApplyFunc, change func(*tx) ([]string, error)) ([]string, error) {
	var rows []string
	err := s.write(ctx, func(t *tx) (err error) {
		if rows, err = change(t); err != nil || record == nil {
			return err
		}
		return record(context.WithoutCancel(ctx), t.conn(), rows)
	})
	if err != nil {
		return nil, s.errorf("%s: %w", action, err)
	}
	return rows, nil
}

// resolveFailed redrives or discards events.
func resolveFailed(t *tx, p store.ApplyParams, ids []int64) (changed []int64, err error) {
	selected, err := selectRows(t, p.Destination, ids, acceptedStates{waiting: p.Named, scheduled: p.Scheduled})
	switch {
	case err != nil:
		return nil, err
	case p.Action == store.Discard:
		return selected.ids(), selected.discard(t)
	}
	return selected.ids(), selected.redrive(t)
}

// revive restores or replays finished events. t excludes other writers, so its queries see
// the current state.
func (s *Store) revive(ctx context.Context, t *tx, p store.ApplyParams, ids []int64) ([]int64, error) {
	v, err := s.readView(ctx, p.Destination)
	if err != nil {
		return nil, err
	}
	ids, excluded, err := streamscan.Revivable(ctx, newScanSource(v), p.Action, ids)
	if err != nil {
		return nil, err
	}
	if p.Action == store.Restore {
		return ids, t.execForIDs(`update {exceptions}`+t.dialect.forceIndex(`primary`)+` set state = 'FAILED' where destination = ?2 and id in {list ?1}`, ids, p.Destination)
	}
	rows, err := v.eventsWithIDs(ctx, `{bare_columns}`, noPayload, ids)
	if err == nil {
		err = insertReplays(t, p.Destination, rows)
	}
	if err == nil && len(excluded) > 0 {
		err = v.destinations[p.Destination].include(t, excluded)
	}
	return rowIDsOf(rows), err
}

// insertReplays makes events due. Their delivery state rows have no key, so that they neither wait
// for their keys nor block them. The age that Status reports counts from the replay.
func insertReplays(t *tx, destination string, rows []row) error {
	columns := `destination, id, lane, event_key, event_id, event_type, state, due_at, created_at`
	values, batchSize := `?, ?, ?, '', ?, ?, 'WAITING', ?, ?`, 1 // SQLite keeps each distinct statement prepared
	onMySQL := t.dialect.kind == outrider.MySQL
	if onMySQL {
		columns, values, batchSize = columns+`, position`, values+`, ?`, 200
	}
	for chunk := range slices.Chunk(rows, batchSize) {
		var args []any
		for i := range chunk {
			r := &chunk[i]
			if args = append(args, destination, r.id, r.rec.Lane, r.rec.ID, r.rec.Type, t.now, t.now); onMySQL {
				args = append(args, r.id<<myorder.Shift) // a reinserted event has no position yet
			}
		}
		if _, err := t.exec(`insert into {exceptions} (`+columns+`) values `+strings.Repeat(`, (`+values+`)`, len(chunk))[2:], args...); err != nil {
			return err
		}
	}
	return nil
}

// unorderedSince selects the creation time of a delivery state row without a key, and otherwise 0.
const unorderedSince = `case when event_key = '' then created_at else 0 end`

// replayedAt returns the time of an event's replay, or zero. since is the value of unorderedSince,
// which only insertReplays makes later than the event.
func (r *row) replayedAt(since int64) time.Time {
	if since == 0 || since <= r.rec.CreatedAt.UnixMicro() {
		return time.Time{}
	}
	return time.UnixMicro(since).UTC()
}
