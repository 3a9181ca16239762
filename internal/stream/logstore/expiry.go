package logstore

import (
	"context"
	"database/sql"
	"slices"

	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/store"
)

// expiryCandidates returns the row IDs that a step examines.
func (v *view) expiryCandidates(ctx context.Context, step expiry.Step) (ids []int64, err error) {
	d := v.db.dialect
	if !step.DiscardedOnly {
		return v.db.queryIDs(ctx, `select id from `+d.eventsByID()+` where id > ? order by id limit ?`, step.After, expiry.PageRows)
	}
	for _, name := range v.names {
		more, err := v.db.queryIDs(ctx, `select id from `+d.statesByState()+` where destination = ? and state = 'DISCARDED' and id > ? order by id limit ?`,
			name, step.After, expiry.PageRows)
		if err != nil {
			return nil, err
		}
		ids = append(ids, more...)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	return ids[:min(len(ids), expiry.PageRows)], nil
}

// expiryEvents returns the delivery state of those of the events that exist, in the order of IDs.
func (v *view) expiryEvents(ctx context.Context, ids []int64) (events []expiry.Event, err error) {
	ids = slices.Sorted(slices.Values(ids))
	positions, err := v.order.positions(ctx, ids)
	if err != nil {
		return nil, err
	}
	deliveries := make(map[int64][]expiry.Delivery, len(ids))
	for _, name := range v.names {
		d := v.destinations[name]
		err := v.db.queryForIDs(ctx, func(r *sql.Rows) error {
			var e retainedRow
			if err := r.Scan(&e.id, &e.key, &e.contentType, &e.frozen, &e.storedState, &e.keyAt, &e.latest, &e.doneAt); err != nil {
				return err
			}
			i, _ := slices.BinarySearch(ids, e.id)
			e.pos = positions[i]
			deliveries[e.id] = append(deliveries[e.id], d.deliveryOf(&e, v.now))
			return nil
		}, retainedSQL(v.db.dialect), ids, name)
		if err != nil {
			return nil, err
		}
	}
	err = v.db.queryForIDs(ctx, func(r *sql.Rows) error {
		var e expiry.Event
		var created int64
		err := r.Scan(&e.Row, &e.ID, &created, &e.HasPayload)
		e.Age = expiry.Since(created, v.now)
		if len(deliveries[e.Row]) == len(v.names) { // else it was committed between the queries, and is unfinished
			e.Deliveries = deliveries[e.Row]
		}
		events = append(events, e)
		return err
	}, `select e.id, coalesce(e.event_id, ''), `+v.db.dialect.createdAt()+`, coalesce(octet_length(e.payload), 0) > 0
		from `+v.db.dialect.eventsByID()+` where e.id in {list ?1} order by e.id`, ids)
	return events, err
}

// retainedRow is what retention reads about an event for one destination.
type retainedRow struct {
	id, pos          int64
	key, contentType string
	frozen           bool          // the row layout had settled it
	storedState      string        // of its delivery state row, or ""
	keyAt            sql.NullInt64 // the position of its key, if that is blocked
	latest           int64         // the time of its creation, availability, last failure or discard
	doneAt           int64         // the time at which the row layout settled it, or 0
}

// retainedSQL selects the retainedRow of the events ?1 for destination ?2. The due_at of a discarded
// event is the time of the discard.
func retainedSQL(d *dialect) string {
	return `select e.id, {key}, e.content_type, ` + d.pick(`0`, `e.state <> 'PENDING'`) + `, coalesce(x.state, ''), h.at,
			{greatest}(` + d.createdAt() + `, coalesce(e.available_at, 0), coalesce(x.due_at, 0), coalesce(x.last_failed, 0)),
			` + d.pick(`0`, `coalesce(e.done_at, 0)`) + `
		from ` + d.eventsByID() + `
		left join {exceptions} x on x.destination = ?2 and x.id = e.id
		left join {held_keys} h on h.destination = ?2 and ` + d.blockedKeyOf(`{key}`) + ` and h.joined = 0
		where e.id in {list ?1}`
}

// deliveryOf applies the rules of stateOf, but treats an event as unfinished for as long as its
// lease or its key can still read it.
func (d *destinationView) deliveryOf(e *retainedRow, now int64) expiry.Delivery {
	out, latest := expiry.Delivery{Destination: d.name, State: store.Published}, e.latest
	settledBefore := d.converted && e.frozen
	unread := e.pos > d.lanes[laneOf(e.id, e.key)].base || e.keyAt.Valid && e.pos > e.keyAt.Int64
	switch {
	case settledBefore:
		latest = max(latest, e.doneAt)
	case d.start.precedes(e.pos):
		latest = max(latest, d.start.time)
	}
	switch {
	case e.pos == unsequenced, unread && !settledBefore, e.storedState != "" && e.storedState != stateDiscarded:
		out.State = store.Pending
	case e.storedState == stateDiscarded:
		out.State = store.Discarded
	case settledBefore:
	case d.start.excludes(e.id, e.pos), d.missedPayload(e.frozen, expiry.Erased(e.contentType), expiry.MarkerOf(e.contentType)):
		out.State = store.Excluded
	}
	out.Age = expiry.Since(latest, now)
	return out
}
