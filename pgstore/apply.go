package pgstore

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

const (
	// lockRowsSQL locks rows in the order of $2, so that operators do not deadlock. It
	// omits claimed rows, which a relay updates in any order.
	lockRowsSQL = `
		select x.id from unnest($2::bigint[]) as ids(n) cross join lateral (
			select id from outbox_exceptions where destination = $1 and id = ids.n and coalesce(state = any($3), false) for update) x`

	restoreSQL = `update outbox_exceptions x set state = 'FAILED' from ` + chosen + ` returning x.id`

	// replaySQL leaves the key empty, so that the event neither waits for its key nor
	// blocks it. The age that Status reports counts from the replay. A published event
	// already has a row if a rebase has put it in front of its lease.
	replaySQL = `
		insert into outbox_exceptions as x (destination, id, lane, event_key, event_id, event_type, state, due_at, created_at)
		select $2, e.id, e.lane, '', e.event_id, e.event_type, 'WAITING', statement_timestamp(), statement_timestamp()
		from ` + eventsByID + `
		on conflict (destination, id) do update set state = 'WAITING', event_key = '', due_at = excluded.due_at,
			created_at = excluded.created_at, attempts = 0, starts = 0, waited = 0
		where x.state = 'PUBLISHED'
		returning x.id`

	// replayedAt is when replaySQL wrote the delivery state row x of the event e, or null.
	replayedAt = `case when x.event_key = '' and x.created_at > e.created_at then x.created_at end`
)

// Apply implements store.SQLStore.
func (s *Store) Apply(ctx context.Context, p store.ApplyParams, record store.ApplyFunc) ([]string, error) {
	ids, err := streamscan.CheckApply(p)
	if err != nil {
		return nil, fmt.Errorf("pgstore: apply: %w", err)
	}
	return s.recorded(ctx, "apply", record, func(tx pgx.Tx) ([]string, error) {
		change := resolveFailed
		if p.Action == store.Restore || p.Action == store.Replay {
			change = s.revive
		}
		changed, err := change(ctx, tx, p, ids)
		if err != nil {
			return nil, err
		}
		slices.Sort(changed)
		rows := streamscan.RowNames(changed)
		return rows, overrideTable.Put(ctx, overrideConn(tx), p.Destination, rows, p.Overrides)
	})
}

// recorded runs change and record in one transaction.
func (s *Store) recorded(ctx context.Context, action string, record store.ApplyFunc, change func(pgx.Tx) ([]string, error)) ([]string, error) {
	var rows []string
	err := s.inTx(ctx, func(tx pgx.Tx) (err error) {
		if rows, err = change(tx); err != nil || record == nil {
			return err
		}
		return record(ctx, txExecer{tx}, rows)
	})
	if err != nil {
		return nil, Explain(fmt.Errorf("pgstore: %s: %w", action, err))
	}
	return rows, nil
}

// resolveFailed redrives or discards events.
func resolveFailed(ctx context.Context, tx pgx.Tx, p store.ApplyParams, ids []int64) ([]int64, error) {
	statement, states := redriveSQL, []string{"FAILED"}
	if p.Action == store.Discard {
		statement = discardSQL
	}
	if p.Named {
		states = append(states, "WAITING")
	}
	if p.Scheduled {
		states = append(states, "SCHEDULED")
	}
	ids, err := queryIDs(ctx, tx, lockRowsSQL, p.Destination, ids, states)
	if err != nil {
		return nil, err
	}
	return queryIDs(ctx, tx, statement, p.Destination, ids, states)
}

// revive restores or replays finished events.
func (s *Store) revive(ctx context.Context, tx pgx.Tx, p store.ApplyParams, ids []int64) ([]int64, error) {
	if err := lockFinished(ctx, tx, p.Destination); err != nil {
		return nil, err
	}
	ids, excluded, err := streamscan.Revivable(ctx, scanSource{view: view{s.database, tx}, destination: p.Destination}, p.Action, ids)
	if err != nil {
		return nil, err
	}
	if p.Action == store.Restore {
		return queryIDs(ctx, tx, restoreSQL, p.Destination, ids, []string{"DISCARDED"})
	}
	if len(excluded) > 0 {
		if _, err := tx.Exec(ctx, includeSQL, p.Destination, excluded); err != nil {
			return nil, err
		}
	}
	return queryIDs(ctx, tx, replaySQL, ids, p.Destination)
}

// lockFinished keeps retention, retirement and other operators from changing the finished
// events of a destination. It must precede any access to the events, because the removal
// of a partition locks their table while it holds retentionLock.
func lockFinished(ctx context.Context, tx pgx.Tx, destination string) error {
	if err := lockDestination(ctx, tx, destination); err != nil {
		return err
	}
	_, err := tx.Exec(ctx, `select pg_advisory_xact_lock_shared(`+retentionLock+`)`)
	return err
}

func queryIDs(ctx context.Context, q querier, statement string, args ...any) ([]int64, error) {
	rows, err := q.Query(ctx, statement, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[int64])
}
