package pgstore

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/store"
)

// chosen are the exceptions, as x, that an operator has named; see named.
const chosen = `(select unnest($2::bigint[]) as n order by 1) ids
	where x.destination = $1 and x.id = ids.n and coalesce(x.state = any($3), false)`

const (
	redriveSQL = `
		update outbox_exceptions x set due_at = clock_timestamp(), starts = 0,
			state = case when state = 'SCHEDULED' then state else 'WAITING' end,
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
	return s.changeTarget(ctx, t, store.Redrive)
}

// Skip implements store.Operator. The key is freed by noting where its own
// reading goes on; the lease's owner takes it up from there. due_at records the
// time of the discard for retention.
func (s *Store) Skip(ctx context.Context, t store.Target) (int, error) {
	return s.changeTarget(ctx, t, store.Discard)
}

// targetSQL returns the destinations that $1 selects, each with the rows $2 and the event that
// blocks the key $3. Its order keeps operators from deadlocking.
const targetSQL = `
	select destination, $2::bigint[] || array(
		select head from outbox_held_keys h where h.destination = l.destination and h.event_key = $3 and $3 <> '' and head is not null)
	from (select distinct destination from outbox_leases where $1 = '' or destination = $1) l order by destination`

// changeTarget changes the events of a target in each of its destinations, and returns their number.
func (s *Store) changeTarget(ctx context.Context, t store.Target, action store.Action) (n int, err error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	if err := t.Check(); err != nil {
		return 0, fmt.Errorf("pgstore: %w", err)
	}
	ids := slices.Compact(slices.Sorted(slices.Values(t.RowIDs())))
	if t.ID != "" {
		err = s.inspect(ctx, func(ctx context.Context, v view) error {
			ids, err = v.find(ctx, t.ID)
			return err
		})
		if err != nil {
			return 0, err
		}
	}
	err = s.inTx(ctx, func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, targetSQL, t.Destination, ids, t.Key)
		if err != nil {
			return err
		}
		type selection struct {
			Destination string
			IDs         []int64
		}
		selections, err := pgx.CollectRows(rows, pgx.RowToStructByPos[selection])
		for _, x := range selections {
			p := store.ApplyParams{Action: action, Destination: x.Destination, Named: t.ID != "", Scheduled: t.Scheduled && t.ID != ""}
			changed, err := resolveFailed(ctx, tx, p, x.IDs)
			if err != nil {
				return err
			}
			n += len(changed)
		}
		return err
	})
	if err != nil {
		return 0, Explain(fmt.Errorf("pgstore: %w", err))
	}
	return n, nil
}
