package pgstore

import (
	"context"
	"database/sql"
	"math"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/store"
)

// entriesSQL computes the states of the rows $1 for destination $2, or for all. It
// follows the view outbox_state, but is independent of
// statistics. The content type is null if the event's row was deleted.
const entriesSQL = `
	with l as materialized (select * from outbox_leases where $2 = '' or destination = $2), ` + starts + `,
	r as materialized (
		select d.destination, ids.n, coalesce(e.event_id, x.event_id)::text as event_id, coalesce(e.event_type, x.event_type) as event_type,
			coalesce(e.aggregate_type, '') as aggregate_type, coalesce(e.aggregate_id, '') as aggregate_id,
			coalesce(e.event_key, e.aggregate_id, x.event_key) as event_key, x.attempts, x.class, x.message,
			coalesce(e.created_at, x.created_at) as created_at, x.last_failed, coalesce(x.due_at, e.available_at) as due_at,
			` + replayedAt + ` as replayed_at,
			e.content_type, x.state, x.together, h.*, pg_visible_in_snapshot(e.tx_id, h.target) as in_target,
			coalesce(` + pendingOf + `, false) as unread,
			exists (select from json_array_elements(l.open->'open') p where ` + inPage + `) as claimed,
			exists (select from json_array_elements(l.open->'redo') p where ` + inPage + `) as requeued,
			exists (select from j where j.destination = d.destination and ` + beforeStart + `) as before_start
		from unnest($1::bigint[]) as ids(n)
		left join lateral (select * from outbox_events where id = ids.n limit 1) e on true
		cross join (select distinct destination from l) d
		left join l on l.destination = d.destination and ` + openLease + `
		left join lateral (select * from outbox_exceptions where destination = d.destination and id = ids.n limit 1) x on true
		left join lateral (select coalesce(head, 0) as head, base, target, at, in_hand, suspects
			from outbox_held_keys h where h.destination = d.destination and ` + blockedBy + ` limit 1) h on true
		where e.id is not null or x.id is not null),
	k as materialized (
		select destination, event_key,
			case when in_hand > 0 then ` + successorsStart + `h.in_hand` + successorsEnd + ` end as claimed_to,
			case when suspects > 0 then ` + successorsStart + `h.suspects` + successorsEnd + ` end as suspects_to
		from (select distinct on (destination, event_key) * from r where in_hand + suspects > 0) h)
	select destination, n, event_id, event_type, aggregate_type, aggregate_id, event_key,
		coalesce(attempts, 0), coalesce(class, ''), coalesce(message, ''), created_at, last_failed, replayed_at,
		greatest(extract(epoch from due_at - clock_timestamp())::float8, 0),
		content_type, coalesce(state, ''), head, unread, claimed, coalesce(in_target and n <= claimed_to, false), before_start,
		coalesce(together > 0, requeued or in_target and n <= suspects_to, false)
	from r left join k using (destination, event_key)
	order by n, destination`

// inPage is the condition that the event e belongs to the page p.
const inPage = `e.id > (p->>'from')::bigint and e.id <= (p->>'to')::bigint and pg_visible_in_snapshot(e.tx_id, (p->>'snap')::pg_snapshot)`

// successorsStart and successorsEnd enclose a number n, and give the ID at which the first n successors
// of the blocked key h end. The key stores only the number of its claimed successors. An event that a
// claim may have omitted is not counted, so the ID is never too low.
const (
	successorsStart = `coalesce((select e.id from outbox_events e
		where coalesce(e.event_key, e.aggregate_id) = any(array[h.event_key]) and e.id > greatest(h.at, h.head)
		  and pg_visible_in_snapshot(e.tx_id, h.target) and not pg_visible_in_snapshot(e.tx_id, h.base)
		  and (e.available_at is null or e.available_at <= e.created_at) and ` + expiry.UnmarkedSQL + `
		  and not exists (select from outbox_exceptions x where x.destination = h.destination and x.id = e.id offset 0)
		order by coalesce(e.event_key, e.aggregate_id), e.id offset `
	successorsEnd = ` - 1 limit 1), 9223372036854775807)`
)

// entryRow is a row of entriesSQL.
type entryRow struct {
	store.Entry
	id                           int64
	contentType                  *string
	stored                       string // the state of its delivery state row, if any
	head                         *int64 // not nil if the event waits in a blocked key; 0 if that is catching up
	unread, claimed, beforeStart bool
	claimedInKey                 bool // as a successor of its blocked key
}

func (r *entryRow) state() (store.State, string) {
	switch {
	case r.stored == "WAITING":
		return store.Waiting, "retry"
	case r.stored == "SCHEDULED":
		return store.Scheduled, "due later"
	case r.stored == "PUBLISHED", r.stored == "" && r.head == nil && !r.unread:
		if r.beforeStart {
			return store.Excluded, store.ReasonBeforeStart
		}
		return store.Published, ""
	case r.stored != "":
		return stateOf(r.stored), ""
	case r.claimedInKey && r.DueIn == 0:
		return store.InHand, ""
	case r.head != nil && *r.head == 0:
		return store.Pending, "held behind earlier ones of its key"
	case r.head != nil:
		return store.Pending, "held behind " + itoa(*r.head)
	case r.claimed:
		return store.InHand, ""
	case r.DueIn > 0:
		return store.Scheduled, "due later"
	}
	return store.Pending, "new"
}

// eachEntry calls yield in the order of row ids and destinations.
func (v view) eachEntry(ctx context.Context, ids []int64, destination string, yield func(entryRow)) error {
	rows, err := v.q.Query(ctx, entriesSQL, ids, destination)
	if err != nil {
		return err
	}
	var r entryRow
	var failed, replayed sql.NullTime
	var due float64
	_, err = pgx.ForEachRow(rows, []any{
		&r.Destination, &r.id, &r.EventID, &r.Type, &r.AggregateType, &r.AggregateID, &r.Key, &r.Attempts, &r.Class, &r.Message,
		&r.CreatedAt, &failed, &replayed, &due, &r.contentType, &r.stored, &r.head, &r.unread, &r.claimed, &r.claimedInKey, &r.beforeStart, &r.Interrupted,
	}, func() error {
		r.Row, r.Unordered, r.LastFailure = itoa(r.id), r.Key == "", failed.Time
		r.ReplayedAt = replayed.Time
		r.DueIn = time.Duration(min(due, maxDueSeconds) * float64(time.Second))
		r.State, r.Reason = r.state()
		if r.contentType != nil && (r.stored == "" || r.stored == "PUBLISHED") {
			marker := expiry.MarkerOf(*r.contentType)
			if marker.Hides(r.Destination) {
				return nil
			}
			r.State, r.Reason = marker.State(r.Destination, r.State, r.Reason)
		}
		r.Interrupted = r.Interrupted && r.State != store.InHand && r.State != store.Published && r.State != store.Excluded
		yield(r)
		return nil
	})
	return err
}

// maxDueSeconds is the longest delay that a time.Duration holds.
const maxDueSeconds = float64(math.MaxInt64 / time.Second)

// stateOf parses the name of a state.
func stateOf(name string) store.State {
	switch name {
	case "PUBLISHING":
		return store.InHand
	case "FAILED":
		return store.Failed
	case "DISCARDED":
		return store.Discarded
	case "EXCLUDED":
		return store.Excluded
	case "PUBLISHED":
		return store.Published
	}
	return store.Pending
}
