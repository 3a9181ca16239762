package logstore

import (
	"context"
	"database/sql"
	"slices"

	"github.com/outrider-dev/outrider/internal/expiry"
	"github.com/outrider-dev/outrider/store"
)

// candidates returns the row ids that a step examines.
func (v *view) candidates(ctx context.Context, step expiry.Step) ([]int64, error) {
	var ids []int64
	collect := func(r *sql.Rows) (bool, error) {
		ids = append(ids, 0)
		return true, r.Scan(&ids[len(ids)-1])
	}
	if !step.DiscardedOnly {
		err := v.s.query(ctx, collect, `select id from outbox_events where id > ? order by id limit ?`, step.After, expiry.PageRows)
		return ids, err
	}
	for _, name := range v.names {
		err := v.s.query(ctx, collect, `
			select id from outbox_exceptions where destination = ? and state = 'DISCARDED' and id > ? order by id limit ?`,
			name, step.After, expiry.PageRows)
		if err != nil {
			return nil, err
		}
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	return ids[:min(len(ids), expiry.PageRows)], nil
}

// deliveriesSQL reads the exception and the blocked key of events in destination
// ?2. The due_at of a discarded event is the time of the discard.
const deliveriesSQL = `
	select e.id, coalesce(e.event_key, e.aggregate_id), e.content_type, coalesce(x.state, ''), h.at is not null,
		max(e.created_at, coalesce(e.available_at, 0), coalesce(x.due_at, 0), coalesce(x.last_failed, 0),
			(select coalesce(max(s.settled_at), 0) from outbox_journal s
			 where s.entry between -9223372036854775807 and -1 and s.destination = ?2 and e.id <= s.to_id))
	from json_each(?1) j cross join outbox_events e on e.id = j.value
	left join outbox_exceptions x on x.destination = ?2 and x.id = e.id
	left join outbox_held_keys h on h.destination = ?2 and h.event_key = cast(coalesce(e.event_key, e.aggregate_id) as text)
		and h.joined = 0 and e.id > h.at`

// deliveries returns the delivery state of the given rows. The view's positions
// were read earlier, so an event can only appear less advanced than it is.
func (v *view) deliveries(ctx context.Context, ids []int64) ([]expiry.Event, error) {
	list, byRow := numbers(ids), map[int64][]expiry.Delivery{}
	for _, name := range v.names {
		dest := v.dests[name]
		err := v.s.query(ctx, func(r *sql.Rows) (bool, error) {
			var id, latest int64
			var key, contentType, exception string
			var blocked bool
			err := r.Scan(&id, &key, &contentType, &exception, &blocked, &latest)
			d := expiry.Delivery{Destination: name, State: store.Published, Age: expiry.Since(latest, v.now)}
			switch {
			case blocked, id > dest.lease(laneOf(id, key)).base, exception != "" && exception != "DISCARDED":
				d.State = store.Pending
			case exception == "DISCARDED":
				d.State = store.Discarded
			case dest.start.excludes(id), expiry.MarkerOf(contentType).Excludes(name):
				d.State = store.Excluded
			}
			byRow[id] = append(byRow[id], d)
			return true, err
		}, deliveriesSQL, list, name)
		if err != nil {
			return nil, err
		}
	}
	var events []expiry.Event
	err := v.s.query(ctx, func(r *sql.Rows) (bool, error) {
		var e expiry.Event
		var created int64
		err := r.Scan(&e.Row, &e.ID, &created, &e.HasPayload)
		e.Age, e.Deliveries = expiry.Since(created, v.now), byRow[e.Row]
		events = append(events, e)
		return true, err
	}, `select e.id, e.event_id, e.created_at, coalesce(octet_length(e.payload), 0) > 0
		from json_each(?) j cross join outbox_events e on e.id = j.value`, list)
	return events, err
}

// segmentEvents returns the row ids of a segment and their current state.
func (s *Store) segmentEvents(ctx context.Context, seg store.Segment) ([]int64, []expiry.Event, error) {
	ids, err := expiry.Rows(seg)
	if err != nil {
		return nil, nil, err
	}
	v, err := s.look(ctx, "")
	if err != nil {
		return nil, nil, err
	}
	events, err := v.deliveries(ctx, ids)
	return ids, events, err
}
