package pgstore

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/store"
)

var _ store.Operator = (*Store)(nil)

// chosen are the exceptions, as x, that an operator has named; see named.
const chosen = `(select unnest($2::bigint[]) as n order by 1) ids
	where x.destination = $1 and x.id = ids.n and coalesce(x.state = any($3), false)`

const (
	redriveSQL = `
		update outbox_exceptions x set state = 'WAITING', due_at = clock_timestamp(), starts = 0,
			attempts = case when state = 'FAILED' then 0 else attempts end,
			waited = case when state = 'FAILED' then 0 else waited end
		from ` + chosen + ` returning x.id`

	discardSQL = `
		with gone as (
			update outbox_exceptions x set state = 'DISCARDED', due_at = clock_timestamp()
			from ` + chosen + `
			returning x.id, x.event_key),
		freed as (
			update outbox_held_keys h set head = null, at = gone.id, freed = true from gone
			where h.destination = $1 and h.event_key = gone.event_key and h.head = gone.id)
		select id from gone`
)

// Retry implements store.Operator.
func (s *Store) Retry(ctx context.Context, t store.Target) (int, error) {
	return s.act(ctx, t, redriveSQL)
}

// Skip implements store.Operator. The key is freed by noting where its own
// reading goes on; the lease's owner takes it up from there. due_at records the
// time of the discard for retention.
func (s *Store) Skip(ctx context.Context, t store.Target) (int, error) {
	return s.act(ctx, t, discardSQL)
}

// actRows finds those of several rows that have failed. It locks them in one
// order: of two operators with the same rows, one waits for the other. See named for why
// the ids are joined and the state is hidden from the planner.
const actRows = `
	select destination, array_agg(id) from (
		select x.destination, x.id from (select distinct destination from outbox_leases where $1 = '' or destination = $1) l
		cross join (select unnest($2::bigint[]) as n) ids
		join outbox_exceptions x on x.destination = l.destination and x.id = ids.n and coalesce(x.state = 'FAILED', false)
		order by x.destination, x.id for update of x) x
	group by 1 order by 1`

// actOne finds what one id or key means.
const actOne = `
	select x.destination, array_agg(x.id) from outbox_exceptions x
	where ($1 = '' or x.destination = $1)
	  and (x.id = any($2) or x.id in (select head from outbox_held_keys h
	       where h.destination = x.destination and h.event_key = $3 and $3 <> ''))
	group by 1 order by 1`

// act runs an operator's statement on what the target means, per destination:
// of an id what has failed or waits, of a key the head, if that has failed, of
// rows those that have failed.
func (s *Store) act(ctx context.Context, t store.Target, sql string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	if err := t.Check(); err != nil {
		return 0, fmt.Errorf("pgstore: %w", err)
	}
	find, args := actRows, []any{t.Destination, t.RowIDs()}
	var ids []int64
	states := []string{"FAILED"}
	if t.ID != "" {
		states = append(states, "WAITING")
		err := s.look(ctx, func(ctx context.Context, v view) (err error) {
			ids, err = v.find(ctx, t.ID)
			return err
		})
		if err != nil {
			return 0, err
		}
	}
	if t.Rows == nil {
		find, args = actOne, []any{t.Destination, ids, t.Key}
	}
	n := 0
	err := s.inTx(ctx, func(tx pgx.Tx) error {
		n = 0
		rows, err := tx.Query(ctx, find, args...)
		if err != nil {
			return err
		}
		type target struct {
			Destination string
			IDs         []int64
		}
		targets, err := pgx.CollectRows(rows, pgx.RowToStructByPos[target])
		if err != nil {
			return err
		}
		for _, x := range targets {
			tag, err := tx.Exec(ctx, sql, x.Destination, x.IDs, states)
			if err != nil {
				return err
			}
			n += int(tag.RowsAffected())
		}
		return nil
	})
	if err != nil {
		return 0, Explain(fmt.Errorf("pgstore: %w", err))
	}
	return n, nil
}
