package logstore

import (
	"cmp"
	"context"
	"database/sql"
	"slices"
	"strconv"
	"time"

	"github.com/outrider-dev/outrider/internal/storekit"
	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/store"
)

// storedState is a delivery state row.
type storedState struct {
	state          string
	due            sql.NullInt64
	attempts       int
	class, message string
	lastFailed     int64
	unorderedSince int64
	recoveryBatch  int // not 0 if it was in flight at a crash
}

// keyProgress is the row of a blocked key.
type keyProgress struct {
	head      int64 // the row ID of the event that blocks the key, or 0
	at        int64 // the position up to which the key is settled
	claimedTo int64 // the position at which its claim ends, or 0
	again     int64 // the position at which the claim of a previous owner ended, or 0
	joined    int64 // the position after which its lease reads it again, or 0
}

// blocks reports whether another event prevents the delivery of a pending row. k can be nil.
func (k *keyProgress) blocks(id int64) bool {
	return k != nil && k.head != 0 && k.head != id && k.joined == 0
}

// pendingReason returns the store.Entry.Reason of a pending row. k can be nil.
func (k *keyProgress) pendingReason(id int64) string {
	if k.blocks(id) {
		return "held behind " + strconv.FormatInt(k.head, 10)
	}
	return "new"
}

const (
	stateDiscarded  = "DISCARDED"
	reasonScheduled = "due later"
)

// eventStates has the delivery state rows and the blocked keys of some events, by row ID.
type eventStates struct {
	stored map[int64]*storedState
	keys   map[int64]*keyProgress
}

// readStates reads the blocked keys first. A key that advances past an undelivered event writes
// the event's delivery state row in the same transaction, so the second query finds it.
func (v *view) readStates(ctx context.Context, destination string, ids []int64) (eventStates, error) {
	out, d := eventStates{map[int64]*storedState{}, map[int64]*keyProgress{}}, v.db.dialect
	err := v.db.queryForIDs(ctx, func(r *sql.Rows) error {
		var id int64
		var k keyProgress
		err := r.Scan(&id, &k.head, &k.at, &k.claimedTo, &k.again, &k.joined)
		out.keys[id] = &k
		return err
	}, `select e.id, coalesce(h.head, 0), h.at, case when h.in_hand > 0 then h.in_hand_to else 0 end, h.again, h.joined
		from `+d.eventsByID()+d.pick(` cross join `, ` straight_join `)+`{held_keys} h`+d.forceIndex(`primary`)+`
			on h.destination = ?2 and `+d.blockedKeyOf(`{key}`)+`
		where e.id in {list ?1}`, ids, destination)
	if err != nil {
		return out, err
	}
	err = v.db.queryForIDs(ctx, func(r *sql.Rows) error {
		var id int64
		var x storedState
		err := r.Scan(&id, &x.state, &x.due, &x.attempts, &x.class, &x.message, &x.lastFailed, &x.recoveryBatch, &x.unorderedSince)
		out.stored[id] = &x
		return err
	}, `select id, state, due_at, attempts, class, message, coalesce(last_failed, 0), together, `+unorderedSince+`
		from {exceptions}`+d.forceIndex(`primary`)+` where destination = ?2 and id in {list ?1}`, ids, destination)
	return out, err
}

// entries returns the state of each row for each destination.
func (v *view) entries(ctx context.Context, rows []row) ([][]store.Entry, error) {
	out, ids := make([][]store.Entry, len(rows)), rowIDsOf(rows)
	for _, name := range v.names {
		states, err := v.readStates(ctx, name, ids)
		if err != nil {
			return nil, err
		}
		for i := range rows {
			r := &rows[i]
			// Only a delivery state row shows the state of a deleted event.
			if (!r.gone || states.stored[r.id] != nil) && !r.marker.Hides(name) {
				out[i] = append(out[i], v.destinations[name].entry(r, states, v.now))
			}
		}
	}
	return out, nil
}

func (d *destinationView) entry(r *row, states eventStates, now int64) store.Entry {
	rec := &r.rec
	e := store.Entry{
		Destination: d.name, Row: rec.Row, EventID: rec.ID, Type: rec.Type,
		AggregateType: rec.AggregateType, AggregateID: rec.AggregateID,
		Key: rec.Key, Unordered: rec.Unordered, CreatedAt: r.created,
	}
	if x := states.stored[r.id]; x != nil {
		x.describe(&e, r, states.keys[r.id], now)
		e.Interrupted = x.recoveryBatch > 0 && e.State != store.InHand
	} else {
		e.State, e.Reason = d.stateOf(r, states.keys[r.id])
		e.Interrupted = e.State == store.Pending && d.wasClaimed(r, states.keys[r.id])
	}
	if e.State == store.Scheduled {
		e.DueIn = time.Duration(rec.AvailableAt.UnixMicro()-now) * time.Microsecond
	}
	return e
}

func (x *storedState) describe(e *store.Entry, r *row, k *keyProgress, now int64) {
	e.Attempts, e.Class, e.Message = x.attempts, x.class, x.message
	e.ReplayedAt = r.replayedAt(x.unorderedSince)
	if x.lastFailed != 0 {
		e.LastFailure = time.UnixMicro(x.lastFailed).UTC()
	}
	switch {
	case x.state == storekit.StatePublishing:
		e.State = store.InHand
	case x.state == storekit.StateFailed:
		e.State = store.Failed
	case x.state == stateDiscarded:
		e.State = store.Discarded
	case x.state == storekit.StateScheduled && r.later && x.due.Int64 > now: // an operator can make it due earlier
		e.State, e.Reason = store.Scheduled, reasonScheduled
	case x.state == storekit.StateWaiting && x.due.Valid:
		e.State, e.Reason = store.Waiting, "retry"
		e.DueIn = max(0, time.Duration(x.due.Int64-now)*time.Microsecond)
	default:
		e.State, e.Reason = store.Pending, k.pendingReason(r.id)
	}
}

// stateOf returns the state and the reason of an event that has no delivery state row. k is nil
// unless its key is blocked.
func (d *destinationView) stateOf(r *row, k *keyProgress) (store.State, string) {
	switch {
	case d.converted && r.settled:
		return store.Published, ""
	case d.start.excludes(r.id, r.pos):
		return store.Excluded, store.ReasonBeforeStart
	case d.missedPayload(r.settled, r.erased, r.marker):
		return store.Excluded, expiry.ReasonErased
	}
	state, reason := d.stateByPosition(r, k)
	return r.marker.State(d.name, state, reason)
}

// wasClaimed reports whether an event lies in an unsettled claim of a previous owner. k can be nil.
func (d *destinationView) wasClaimed(r *row, k *keyProgress) bool {
	for _, claim := range d.lanes[r.rec.Lane].Redo {
		if claim.From < r.pos && r.pos <= claim.To {
			return true
		}
	}
	return k != nil && k.at < r.pos && r.pos <= k.again
}

// missedPayload reports whether an event was erased before the destination started, or reinserted
// for another one. The row layout records no destinations in an erased event, because it has only one.
func (d *destinationView) missedPayload(frozen, erased bool, marker *expiry.Marker) bool {
	return marker.Excludes(d.name) || frozen && erased && marker == nil && !d.converted
}

func (d *destinationView) stateByPosition(r *row, k *keyProgress) (store.State, string) {
	lease := &d.lanes[r.rec.Lane]
	if k != nil && k.joined == 0 && r.pos > k.at {
		switch {
		case r.pos <= k.claimedTo:
			return store.InHand, ""
		case r.later:
			return store.Scheduled, reasonScheduled
		}
		return store.Pending, k.pendingReason(r.id)
	}
	switch {
	case r.pos <= lease.base, k != nil && r.pos <= max(k.at, k.joined): // a key can be ahead of its lease
		return store.Published, ""
	case r.later:
		return store.Scheduled, reasonScheduled
	}
	for _, claim := range lease.Open {
		if claim.From < r.pos && r.pos <= claim.To {
			return store.InHand, ""
		}
	}
	return store.Pending, "new"
}

// addDeleted adds the events among ids that are missing from rows but have a delivery state row.
// The result is in the order of IDs.
func (v *view) addDeleted(ctx context.Context, rows []row, ids []int64) ([]row, error) {
	found := make(map[int64]bool, len(rows))
	for i := range rows {
		found[rows[i].id] = true
	}
	for _, name := range v.names {
		ids = slices.DeleteFunc(slices.Clone(ids), func(id int64) bool { return found[id] })
		err := v.db.queryForIDs(ctx, func(rs *sql.Rows) error {
			r, err := scanDeleted(rs, v.now)
			rows, found[r.id] = append(rows, r), true
			return err
		}, `select id, event_id, event_type, event_key, created_at, case state when 'SCHEDULED' then due_at end
			from {exceptions}`+v.db.dialect.forceIndex(`primary`)+` where destination = ?2 and id in {list ?1}`, ids, name)
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.id, b.id) })
	return rows, nil
}

// scanDeleted reads what a delivery state row records about its event.
func scanDeleted(rs *sql.Rows, now int64) (row, error) {
	r := row{gone: true}
	rec := &r.rec
	var created int64
	var available sql.NullInt64
	err := rs.Scan(&r.id, &rec.ID, &rec.Type, &rec.Key, &created, &available)
	rec.Row, rec.Unordered, rec.Lane = strconv.FormatInt(r.id, 10), rec.Key == "", laneOf(r.id, rec.Key)
	rec.CreatedAt = time.UnixMicro(created).UTC()
	r.created = rec.CreatedAt
	if available.Valid {
		rec.AvailableAt, r.later = time.UnixMicro(available.Int64).UTC(), available.Int64 > now
	}
	return r, err
}
