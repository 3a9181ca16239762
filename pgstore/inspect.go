package pgstore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/opskit/cause"
	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/internal/stream/streamscan"
	"github.com/outrider-dev/outrider/store"
)

// countCap bounds what is counted one by one; beyond it a count is "at least".
const countCap = 10000

// pendingOf is the condition under which the event e is not done for the lease
// l: not visible in base, and in a window not passed yet. Exceptions come on
// top.
const pendingOf = `
	not pg_visible_in_snapshot(e.tx_id, l.base)
	and not (l.target is not null and e.id <= l.at and pg_visible_in_snapshot(e.tx_id, l.target))`

// openLease matches an event with the lease of its lane.
const openLease = `(l.lanes = -1 or ((l.lanes >> e.lane::int) & 1) = 1)`

// Status implements store.Inspector.
func (s *Store) Status(ctx context.Context) (out store.Status, err error) {
	err = s.inspect(ctx, func(ctx context.Context, v view) error {
		out, err = v.status(ctx)
		return err
	})
	return out, err
}

func (v view) status(ctx context.Context) (store.Status, error) {
	out := store.Status{Destinations: []store.DestinationStatus{}, Relays: []store.RelayStatus{}}
	leases, err := v.leaseStatus(ctx)
	if err != nil {
		return out, err
	}
	rows, err := v.q.Query(ctx, `select distinct destination from outbox_leases order by 1`)
	if err != nil {
		return out, Explain(fmt.Errorf("pgstore: status: %w", err))
	}
	names, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return out, Explain(fmt.Errorf("pgstore: status: %w", err))
	}
	for _, name := range names {
		d, err := v.destinationStatus(ctx, name, store.Unheld(leases[name]))
		if err != nil {
			return out, fmt.Errorf("pgstore: status of %q: %w", name, err)
		}
		d.Leases = leases[name]
		out.Destinations = append(out.Destinations, d)
	}
	sortByAge(out.Destinations)
	if out.Relays, err = v.relayStatus(ctx); err != nil {
		return out, fmt.Errorf("pgstore: status: %w", err)
	}
	if err := v.oldestTransaction(ctx, &out); err != nil {
		return out, fmt.Errorf("pgstore: status: %w", err)
	}
	if err := v.storage(ctx, &out); err != nil {
		return out, Explain(fmt.Errorf("pgstore: status: %w", err))
	}
	if err := v.checkSource(ctx, false); err != nil {
		out.NeedsRebase = errors.As(err, new(restoredError))
		out.Warnings = append(out.Warnings, strings.TrimPrefix(err.Error(), "pgstore: ")+"; "+outrider.Hint(err))
	}
	return out, nil
}

// sortByAge puts what has waited longest first.
func sortByAge(d []store.DestinationStatus) {
	for i := 1; i < len(d); i++ {
		for j := i; j > 0 && d[j].OldestPending > d[j-1].OldestPending; j-- {
			d[j], d[j-1] = d[j-1], d[j]
		}
	}
}

// leaseStatus looks who has which lanes. An owner whose lock is free is gone;
// the lock is tried as renew does. The time since a relay left, which has put an
// end to its leases at once, is not known.
func (v view) leaseStatus(ctx context.Context) (map[string][]store.LeaseStatus, error) {
	rows, err := v.q.Query(ctx, `
		select destination, lease, lanes, coalesce(owner, ''), epoch,
		       case when isfinite(expires_at) then extract(epoch from expires_at - clock_timestamp())::float8 else 0 end,
		       coalesce(owner_lock >= 0 and pg_try_advisory_xact_lock_shared(owner_lock), false)
		from outbox_leases order by destination, lease`)
	if err != nil {
		return nil, Explain(fmt.Errorf("pgstore: status: %w", err))
	}
	out := map[string][]store.LeaseStatus{}
	var name string
	var l store.LeaseStatus
	var lanes int64
	var left float64
	_, err = pgx.ForEachRow(rows, []any{&name, &l.ID, &lanes, &l.Owner, &l.Epoch, &left, &l.Gone}, func() error {
		l.Lanes = store.LaneSet(lanes)
		l.Count = l.Lanes.Len()
		l.Expires = time.Duration(left * float64(time.Second))
		out[name] = append(out[name], l)
		return nil
	})
	return out, err
}

// unreadSince omits the creation time of a reinserted event, whose delivery state row has its age.
const unreadSince = `case when ` + expiry.UnmarkedSQL + ` then e.created_at end as created_at`

// unreadStatusSQL counts the events that the leases have not settled. With an equality on
// tx_id, the planner can choose a join that reads all events.
const unreadStatusSQL = `
	with fresh as (
		select p.created_at from outbox_leases l cross join lateral (
			(select e.id, ` + unreadSince + ` from outbox_events e
			 where e.tx_id >= pg_snapshot_xmax(l.base) and ` + openLease + ` and ` + pendingOf + `
			   and (e.available_at is null or e.available_at <= clock_timestamp())
			 order by e.tx_id, e.id limit $2)
			union all
			(select e.id, e.created_at from pg_snapshot_xip(l.base) x(t) cross join lateral
				(select e.id, ` + unreadSince + ` from outbox_events e
				 where e.tx_id >= x.t and e.tx_id <= x.t and ` + openLease + ` and ` + pendingOf + `
				 order by e.tx_id, e.id limit $2) e
			 limit $2)) p
		where l.destination = $1 limit $2)
	select (select count(*) from fresh),
	       (select extract(epoch from clock_timestamp() - min(created_at))::float8 from fresh),
	       coalesce((select sum((p->>'n')::bigint) from outbox_leases l, json_array_elements(l.open->'open') p where l.destination = $1), 0),
	       coalesce((select sum((p->>'n')::bigint) from outbox_leases l, json_array_elements(l.open->'open') p
			where l.destination = $1 and l.lanes & $3::bigint <> 0), 0)`

// destinationStatus counts up to a cap, from the oldest on, and by index alone.
// What is in hand in the lanes unheld is stuck.
func (v view) destinationStatus(ctx context.Context, name string, unheld store.LaneSet) (store.DestinationStatus, error) {
	d := store.DestinationStatus{Name: name}
	age := func(seconds *float64) time.Duration {
		if seconds == nil || *seconds < 0 {
			return 0
		}
		return time.Duration(*seconds * float64(time.Second))
	}
	var pending, waiting, scheduled, publishing, failed, blocked, held int64
	var inHand, stuckInHand, stuckApart, inKeys, stuckInKeys int64
	var oldest, oldestWaiting, oldestFailed, oldestBlocked *float64
	err := v.q.QueryRow(ctx, unreadStatusSQL,
		name, countCap+1, int64(unheld)).Scan(&pending, &oldest, &inHand, &stuckInHand)
	if err != nil {
		return d, err
	}
	err = v.q.QueryRow(ctx, `
		with heads as materialized (select `+blockingHead+` as head from outbox_held_keys h where destination = $1 and head is not null limit $2),
		waiting as materialized (select created_at from `+inState("WAITING")+` limit $2),
		publishing as materialized (select id, event_key, created_at, last_failed from `+inState("PUBLISHING")+` limit $2)
		select
			(select count(*) from waiting),
			(select count(*) from (select from `+inState("SCHEDULED")+` limit $2) x),
			(select count(*) from publishing),
			(select count(*) from (select from outbox_exceptions where destination = $1 and state = 'PUBLISHING' and (($3::bigint >> lane::int) & 1) = 1 limit $2) x),
			(select coalesce(json_object_agg(event_type, n), '{}') from (select event_type, count(*) as n from
				(select event_type from `+inState("FAILED")+` limit $2) x group by event_type) t),
			(select count(head) from heads),
			(select count(*) from (select from outbox_held_keys where destination = $1 limit $2) x),
			extract(epoch from clock_timestamp() - least((select min(created_at) from waiting), (select min(`+resentSince+`) from publishing x)))::float8,
			(select extract(epoch from clock_timestamp() - created_at)::float8 from `+inState("FAILED")+` limit 1),
			(select extract(epoch from clock_timestamp() - min(x.created_at))::float8
				from (select head from heads order by head limit 100) h
				cross join lateral (select created_at from outbox_exceptions where destination = $1 and id = h.head limit 1) x),
			claimed.n, claimed.stuck
		from (select coalesce(sum(in_hand), 0) as n, coalesce(sum(in_hand) filter (where (($3::bigint >> lane::int) & 1) = 1), 0) as stuck
			from (select in_hand, lane from outbox_held_keys where destination = $1 limit $2) h) claimed`,
		name, countCap+1, int64(unheld)).Scan(&waiting, &scheduled, &publishing, &stuckApart, &d.FailedByType, &blocked, &held, &oldestWaiting, &oldestFailed, &oldestBlocked,
		&inKeys, &stuckInKeys)
	if err != nil {
		return d, err
	}
	for _, n := range d.FailedByType {
		failed += n
	}
	behind, err := v.heldPending(ctx, name)
	if err != nil {
		return d, err
	}
	if behind.events <= countCap && held <= countCap { // otherwise any key with a head may have successors
		blocked, oldestBlocked = behind.keys, behind.oldestHead
	}
	if d.Pending, err = v.countPending(ctx, name, backlog{unread: pending, inHand: inHand, blocked: behind.events, blockedKeys: held}); err != nil {
		return d, err
	}
	d.Pending.N = max(0, d.Pending.N-inKeys)
	d.Waiting, d.Scheduled, d.Failed, d.BlockedKeys = capped(waiting), capped(scheduled), capped(failed), capped(blocked)
	d.Publishing = capped(publishing + inKeys + min(inHand, countCap+1))
	d.Stuck = capped(stuckApart + stuckInKeys + min(stuckInHand, countCap+1))
	d.OldestPending = max(age(oldest), age(oldestWaiting), age(behind.oldest))
	d.OldestFailed, d.OldestBlocked = age(oldestFailed), age(oldestBlocked)
	d.Excluded, err = v.countExcluded(ctx, name)
	return d, err
}

// resentSince is the start of the age of a claimed delivery state row x that is retried or replayed.
// It is null for others, such as a delayed event on its first attempt.
const resentSince = `case when x.last_failed is not null then x.created_at
	when x.event_key = '' then (select ` + replayedAt + ` from outbox_events e where e.id = x.id limit 1) end`

// inState returns the part of a query after FROM for the state rows of destination $1 in one state, by ID.
// With an equality, the planner can choose the primary key, and read the rows of all other states.
func inState(state string) string {
	return `outbox_exceptions where destination = $1 and state between '` + state + `' and '` + state + `' order by state, id`
}

// beforeSuccessors is an id below all events that a lease has left to the blocked key h.
const beforeSuccessors = `case when h.target is null then coalesce(h.low, 9223372036854775807) - 1
	else least(case when h.head - 1 = h.at then h.head else h.at end, h.low - 1) end`

// blockingHead is the head of the key h, or NULL if it has not failed.
var blockingHead = `case when (select ` + cause.KeyAdvancesSQL(`r`) + ` from outbox_exceptions r
	where r.destination = h.destination and r.id = h.head) is not true then h.head end`

// blockedStatusSQL counts up to $2 events in up to $2 blocked keys.
var blockedStatusSQL = `
	select count(*), extract(epoch from clock_timestamp() - min(created_at))::float8, count(distinct head),
		(select extract(epoch from clock_timestamp() - created_at)::float8 from outbox_exceptions where destination = $1 and id = min(x.head))
	from (
		select h.blocking as head, p.created_at from (select *, ` + blockingHead + ` as blocking from outbox_held_keys h where destination = $1 limit $2) h
		join outbox_leases l on l.destination = h.destination and ((l.lanes >> h.lane::int) & 1) = 1
		cross join lateral (
			select e.id, e.created_at from outbox_events e
			where coalesce(e.event_key, e.aggregate_id) = any(array[h.event_key]) and e.event_key is distinct from ''
			  and e.id > ` + beforeSuccessors + `
			  and not pg_visible_in_snapshot(e.tx_id, h.base)
			  and not (h.target is not null and e.id <= h.at and pg_visible_in_snapshot(e.tx_id, h.target))
			  and not (` + pendingOf + `) and ` + expiry.UnmarkedSQL + `
			  and not exists (select from outbox_exceptions x where x.destination = h.destination and x.id = e.id offset 0)
			order by coalesce(e.event_key, e.aggregate_id), e.id limit $2) p
		limit $2) x`

// heldBacklog describes the events that wait in held keys. Ages are in seconds.
type heldBacklog struct {
	events, keys       int64
	oldest, oldestHead *float64
}

// heldPending counts successors of held keys that their leases have passed, up
// to a cap, and gives the age of the oldest.
func (v view) heldPending(ctx context.Context, name string) (b heldBacklog, err error) {
	err = v.q.QueryRow(ctx, blockedStatusSQL, name, countCap+1).Scan(&b.events, &b.oldest, &b.keys, &b.oldestHead)
	return b, err
}

func capped(n int64) store.Count {
	if n > countCap {
		return store.Count{N: countCap, Estimate: true}
	}
	return store.Count{N: n}
}

// List implements store.Inspector. It examines a bounded number of rows, so Next can be set on a
// page that is not full.
func (s *Store) List(ctx context.Context, p store.ListParams) (page store.Page, err error) {
	err = s.diagnose(ctx, "list", p.Destination, func(ctx context.Context, source scanSource) error {
		page, err = streamscan.List(ctx, source, p)
		return err
	})
	return page, err
}

// Show implements store.Inspector.
func (s *Store) Show(ctx context.Context, id string) (out []store.Detail, err error) {
	err = s.inspect(ctx, func(ctx context.Context, v view) error {
		out, err = v.show(ctx, id)
		return err
	})
	return out, err
}

func (v view) show(ctx context.Context, id string) ([]store.Detail, error) {
	ids, err := v.find(ctx, id)
	if err != nil {
		return nil, err
	}
	out := make([]store.Detail, 0, len(ids))
	r := newReader()
	for _, row := range ids {
		res, err := v.q.Query(ctx, v.sql.one, int64(-1), 1<<30, row)
		if err != nil {
			return nil, fmt.Errorf("pgstore: show %s: %w", id, err)
		}
		var found batch
		if err := r.rows(res, &found, math.MaxInt, 1); err != nil {
			return nil, fmt.Errorf("pgstore: show %s: %w", id, err)
		}
		d := store.Detail{Entries: []store.Entry{}}
		if err := v.eachEntry(ctx, []int64{row}, "", func(r entryRow) { d.Entries = append(d.Entries, r.Entry) }); err != nil {
			return nil, fmt.Errorf("pgstore: show %s: %w", id, err)
		}
		switch {
		case len(found.recs) > 0:
			d.Record = found.recs[0]
		case len(d.Entries) > 0:
			d.Record, d.Gone = left(row, d.Entries[0]), true
		default:
			continue // gone meanwhile
		}
		out = append(out, d)
	}
	return out, nil
}

// left is what is known of an event whose row is gone.
func left(row int64, e store.Entry) outrider.Record {
	lane := int(row % outrider.Lanes)
	if !e.Unordered {
		lane = outrider.Lane(e.Key)
	}
	return outrider.Record{
		Event: outrider.Event{ID: e.EventID, Type: e.Type, Key: e.Key, Unordered: e.Unordered},
		Row:   e.Row, Lane: lane, CreatedAt: e.CreatedAt,
	}
}

// find turns an event's or a row's id into row ids. Exceptions are looked through
// only for what has no row: relays would pay for an index on their event ids.
func (v view) find(ctx context.Context, id string) ([]int64, error) {
	var where string
	var arg any
	if n, err := strconv.ParseInt(id, 10, 64); err == nil {
		where, arg = `id = $1`, n
	} else if event, err := outrider.ParseID(id); err == nil {
		where, arg = `event_id = (select $1::text::uuid)`, event // a bare cast is evaluated for each row
	} else {
		return nil, nil // neither a UUID nor a number: nothing has that id
	}
	rows, err := v.q.Query(ctx, `
		with e as materialized (select id from outbox_events where `+where+` order by id + 0 limit 100)
		select id from e
		union
		select id from (select distinct destination from outbox_leases) l join outbox_exceptions using (destination)
		where `+where+` and not exists (select from e)
		order by id limit 100`, arg)
	if err == nil {
		var ids []int64
		if ids, err = pgx.CollectRows(rows, pgx.RowTo[int64]); err == nil {
			return ids, nil
		}
	}
	return nil, Explain(fmt.Errorf("pgstore: find %s: %w", id, err))
}

// FindRows implements store.SQLStore.
func (s *Store) FindRows(ctx context.Context, ids []string) (rows []string, err error) {
	var events []string
	for _, id := range ids {
		if n, err := strconv.ParseInt(id, 10, 64); err == nil {
			rows = append(rows, strconv.FormatInt(n, 10))
		} else if event, err := outrider.ParseID(id); err == nil {
			events = append(events, event)
		}
	}
	err = s.inspect(ctx, func(ctx context.Context, v view) error {
		found, err := v.q.Query(ctx, `
			with wanted as (select unnest($1::text[])::uuid as event_id),
				e as (select id, event_id from outbox_events join wanted using (event_id))
			select id::text from e
			union all
			select id::text from outbox_exceptions where event_id in (table wanted except select event_id from e)`, events)
		if err == nil {
			rows, err = pgx.AppendRows(rows, found, pgx.RowTo[string])
		}
		return err
	})
	if err != nil {
		return nil, Explain(fmt.Errorf("pgstore: find rows: %w", err))
	}
	return rows, nil
}
