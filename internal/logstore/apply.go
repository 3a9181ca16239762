package logstore

import (
	"context"

	"github.com/outrider-dev/outrider/internal/streamscan"
	"github.com/outrider-dev/outrider/store"
)

var _ store.Applier = (*Store)(nil)

const (
	failedRowsSQL = `
		select x.destination, x.event_key, x.state, x.id from json_each(?2) j
		cross join outbox_exceptions x on x.destination = ?1 and x.id = j.value
		where x.state = 'FAILED' or ?3 and x.state = 'WAITING'`

	restoreSQL = `update outbox_exceptions set state = 'FAILED' where destination = ? and id in (select value from json_each(?))`

	// replaySQL leaves the key empty, so that the event neither waits for its key nor
	// blocks it. The age that Status reports counts from the replay.
	replaySQL = `
		insert into outbox_exceptions (destination, id, lane, event_key, event_id, event_type, state, due_at, created_at)
		select ?1, id, ?3, '', event_id, event_type, 'WAITING', ?4, ?4 from outbox_events where id = ?2`
)

// Apply implements store.Applier.
func (s *Store) Apply(ctx context.Context, p store.ApplyParams, record store.ApplyFunc) ([]string, error) {
	ids, err := streamscan.CheckApply(p)
	if err != nil {
		return nil, s.errorf("apply: %w", err)
	}
	return s.recorded(ctx, "apply", record, func(t *tx) ([]string, error) {
		var changed []int64
		if p.Action == store.Restore || p.Action == store.Replay {
			changed, err = s.revive(ctx, t, p, ids)
		} else {
			changed, err = resolveFailed(t, p, ids)
		}
		if err != nil {
			return nil, err
		}
		rows := streamscan.RowNames(changed)
		return rows, s.overrides().Put(context.WithoutCancel(ctx), t.overrideConn(), p.Destination, rows, p.Overrides)
	})
}

// recorded runs change and record in one transaction.
func (s *Store) recorded(ctx context.Context, action string, record store.ApplyFunc, change func(*tx) ([]string, error)) ([]string, error) {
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
	found, err := readAims(t, failedRowsSQL, p.Destination, numbers(ids), p.Named)
	if err != nil {
		return nil, err
	}
	for _, a := range found {
		changed = append(changed, a.id)
	}
	if p.Action == store.Discard {
		return changed, changeEach(t, found, discard)
	}
	return changed, changeEach(t, found, redrive)
}

// revive restores or replays finished events. The write lock is held, so the reading
// connections see the current state.
func (s *Store) revive(ctx context.Context, t *tx, p store.ApplyParams, ids []int64) ([]int64, error) {
	v, err := s.look(ctx, p.Destination)
	if err != nil {
		return nil, err
	}
	ids, excluded, err := streamscan.Revivable(ctx, scanSource{v}, p.Action, ids)
	if err != nil {
		return nil, err
	}
	if p.Action == store.Restore {
		_, err := t.exec(restoreSQL, p.Destination, numbers(ids))
		return ids, err
	}
	for _, id := range ids {
		if err := replay(t, p.Destination, id); err != nil {
			return nil, err
		}
	}
	if len(excluded) > 0 {
		err = v.dests[p.Destination].include(t, excluded)
	}
	return ids, err
}

func replay(t *tx, destination string, id int64) error {
	var key string
	if err := t.row([]any{&key}, `select coalesce(event_key, aggregate_id) from outbox_events where id = ?`, id); err != nil {
		return err
	}
	_, err := t.exec(replaySQL, destination, id, laneOf(id, key), t.now)
	return err
}
