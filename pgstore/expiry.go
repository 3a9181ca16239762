package pgstore

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/outrider-dev/outrider/internal/storekit/expiry"
)

const (
	candidatesSQL = `select id from outbox_events where id > $1 and id <= $2 order by id limit $3`

	discardedSQL = `
		select distinct x.id from (select distinct destination from outbox_leases) l cross join lateral (
			select id from outbox_exceptions
			where destination = l.destination and state = 'DISCARDED' and id > $1 and id <= $2 order by id limit $3) x
		order by x.id limit $3`

	// eventsByID selects the events $1 as e. The limit forces one index lookup for
	// each id, whatever the statistics say.
	eventsByID = `unnest($1::bigint[]) as ids(n) cross join lateral (select * from outbox_events where id = ids.n limit 1) e`

	// eventsInRanges selects the events in the id ranges $1 as e, with one index scan for
	// each range. See idRanges.
	eventsInRanges = `unnest($1::int8multirange) as ids(r) cross join lateral (
		select * from outbox_events where ` + inRange + ` order by id limit upper(r) - lower(r)) e`

	inRange = `id >= lower(r) and id < upper(r)`

	// blockedBy is the condition that the blocked key h has not finished the event e.
	blockedBy = `h.event_key = coalesce(e.event_key, e.aggregate_id) and not pg_visible_in_snapshot(e.tx_id, h.base)
		and not (h.target is not null and e.id <= h.at and pg_visible_in_snapshot(e.tx_id, h.target))`

	// deliveriesSQL has a row for each event and destination. It is one statement,
	// because positions, exceptions and blocked keys must come from one snapshot.
	// The due_at of a discarded event is the time of the discard.
	//
	// Few events have an exception or a blocked key, so the hashed sets excepted and keys
	// avoid most index lookups. keys is not used if there are more than $2 blocked keys.
	deliveriesSQL = `
		with l as materialized (select destination, lanes, base, target, at from outbox_leases),
		     excepted as materialized (
				select x.id from (select distinct destination from l) d cross join unnest($1::int8multirange) as ids(r)
				cross join lateral (select id from outbox_exceptions where destination = d.destination and ` + inRange + `
					order by destination, id limit upper(r) - lower(r)) x),
		     keys as materialized (select event_key from outbox_held_keys order by destination, event_key limit $2 + 1),
		     ` + starts + `
		select e.id, e.event_id::text, e.payload is not null, e.content_type, l.destination,
			case when (` + pendingOf + `) or x.state not in ('PUBLISHED', 'DISCARDED') or h.blocked then 'PENDING'
			     when x.state = 'DISCARDED' then x.state
			     when exists (select from j where j.destination = l.destination and ` + beforeStart + `) then 'EXCLUDED'
			     else 'PUBLISHED' end,
			statement_timestamp(), e.created_at,
			greatest(e.created_at, e.available_at, x.last_failed, case when x.state = 'DISCARDED' then x.due_at end,
				(select max(j.settled_at) from j where j.destination = l.destination and ` + beforeStart + `))
		from ` + eventsInRanges + `
		left join l on ` + openLease + `
		left join lateral (select * from outbox_exceptions
			where (e.id in (select id from excepted)) is true and destination = l.destination and id = e.id limit 1) x on true
		left join lateral (select true as blocked from outbox_held_keys h
			where ((select count(*) > $2 from keys) or coalesce(e.event_key, e.aggregate_id) in (select event_key from keys))
			  and h.destination = l.destination and ` + blockedBy + ` limit 1) h on true
		order by e.id, l.destination`
)

// idRanges merges consecutive ids. The server sorts the ranges.
func idRanges(ids []int64) pgtype.Multirange[pgtype.Range[int64]] {
	ranges := pgtype.Multirange[pgtype.Range[int64]]{}
	for i, id := range ids {
		if i > 0 && id == ids[i-1]+1 {
			ranges[len(ranges)-1].Upper = id
			continue
		}
		ranges = append(ranges, pgtype.Range[int64]{Lower: id, Upper: id, LowerType: pgtype.Inclusive, UpperType: pgtype.Inclusive, Valid: true})
	}
	return ranges
}

// candidates returns the row ids up to end that a step examines.
func (v view) candidates(ctx context.Context, step expiry.Step, end int64) ([]int64, error) {
	sql := candidatesSQL
	if step.DiscardedOnly {
		sql = discardedSQL
	}
	rows, err := v.q.Query(ctx, sql, step.After, end, expiry.PageRows)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[int64])
}

// deliveries returns the delivery state of the given rows, in order.
func (v view) deliveries(ctx context.Context, ids []int64) ([]expiry.Event, error) {
	rows, err := v.q.Query(ctx, deliveriesSQL, idRanges(ids), 2*len(ids))
	if err != nil {
		return nil, err
	}
	events := make([]expiry.Event, 0, len(ids))
	var e expiry.Event
	var destination *string
	var contentType, state string
	var now, created, latest time.Time
	_, err = pgx.ForEachRow(rows, []any{&e.Row, &e.ID, &e.HasPayload, &contentType, &destination, &state, &now, &created, &latest}, func() error {
		if len(events) == 0 || events[len(events)-1].Row != e.Row {
			e.Age = now.Sub(created)
			events = append(events, e)
		}
		if destination != nil {
			if state == "PUBLISHED" && expiry.MarkerOf(contentType).Excludes(*destination) {
				state = "EXCLUDED"
			}
			current := &events[len(events)-1]
			current.Deliveries = append(current.Deliveries, expiry.Delivery{Destination: *destination, State: stateOf(state), Age: now.Sub(latest)})
		}
		return nil
	})
	return events, err
}
