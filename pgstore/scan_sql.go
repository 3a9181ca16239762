package pgstore

import (
	"database/sql"

	"github.com/outrider-dev/outrider/internal/stream/streamscan"
)

// lookupSQL returns the statement of a lookup. $1 and $2 are its range, and $3 is its limit.
// A key is compared with an array, because a plain equality would let the
// planner choose the primary key for its order.
func lookupSQL(l streamscan.Lookup) (query string, args []any) {
	switch {
	case l.Index == streamscan.Journal:
		return `select entry, settled_at from outbox_journal where entry between $1 and $2 order by entry {order} limit $3`, nil
	case l.Index == streamscan.Head:
		return `select head, null::timestamptz from outbox_held_keys where destination = $4 and event_key = $5 and head between $1 and $2 limit $3`,
			[]any{l.Destination, l.Key}
	case l.Index == streamscan.States:
		return statesSQL, []any{l.Destination, l.State, l.Key}
	case l.Index == streamscan.Blocked && l.Key != "":
		return blockedSQL(`and h.event_key = $5`, l), []any{l.Destination, l.Key}
	case l.Index == streamscan.Blocked:
		return blockedSQL(``, l), []any{l.Destination}
	case l.Key != "":
		return `
			select id, created_at from outbox_events where coalesce(event_key, aggregate_id) = any(array[$4]) and id between $1 and $2
			order by coalesce(event_key, aggregate_id) {order}, id {order} limit $3`, []any{l.Key}
	case l.Timed():
		return `
			select id, created_at from outbox_events where id between $1 and $2
			and created_at between coalesce($4::timestamptz, '-infinity') and coalesce($5::timestamptz, 'infinity') order by id {order} limit $3`,
			[]any{sql.NullTime{Time: l.Since, Valid: !l.Since.IsZero()}, sql.NullTime{Time: l.Until, Valid: !l.Until.IsZero()}}
	}
	return `select id, created_at from outbox_events where id between $1 and $2 order by id {order} limit $3`, nil
}

// statesSQL allows for the row of a replay, which has neither the event's key nor its time.
// The state is a range: with an equality, the planner reads the whole primary key for an
// absent state if the statistics show only one.
const statesSQL = `
	select id, coalesce(case when event_key = '' then (select e.created_at from outbox_events e where e.id = x.id) end, created_at)
	from outbox_exceptions x
	where destination = $4 and state between $5 and $5 and id between $1 and $2 and ($6 = '' or event_key in ($6, ''))
	order by state {order}, id {order} limit $3`

// blockedSQL probes each blocked key once, and reads on only in the keys that come first.
// In ascending order, a full page from the oldest keys rules out the keys that start later.
func blockedSQL(condition string, l streamscan.Lookup) string {
	const successors = `
		select e.id from outbox_events e
		where coalesce(e.event_key, e.aggregate_id) = any(array[h.event_key]) and e.id > h.after and e.id <= h.last
		order by coalesce(e.event_key, e.aggregate_id) {order}, e.id {order}`
	pageEnd, last := `$2`, `$2::bigint`
	if l.NotPending { // all successors but the claimed ones count as pending
		condition, last = condition+` and h.in_hand > 0`, `least($2::bigint, `+successorsStart+`h.in_hand`+successorsEnd+`)`
	}
	if !l.Descending {
		pageEnd = `coalesce((
			select e.id from (select * from blocked order by after limit 2 * $3::bigint) h
			cross join lateral (` + successors + ` limit 1) e order by e.id offset $3 limit 1), $2)`
	}
	return `
		with blocked as materialized (
			select h.event_key, greatest($1::bigint - 1, ` + beforeSuccessors + `) as after, ` + last + ` as last
			from outbox_held_keys h where h.destination = $4 ` + condition + `),
		keys as materialized (
			select h.* from blocked h cross join lateral (` + successors + ` limit 1) e
			where h.after < ` + pageEnd + `
			order by e.id {order} limit $3)
		select e.id, null::timestamptz from keys h cross join lateral (` + successors + ` limit $3) e
		order by e.id {order} limit $3`
}

// firstUnreadSQL bounds the ids that the leases of the destinations $1 have not settled: the
// rest of a window, rows of transactions that were running, and rows of later transactions.
// It examines the first $2 of the latter; the others follow the highest id that was read.
const firstUnreadSQL = `
	select coalesce(min(least(nullif(l.at, 0), late.id, later.id, case when later.n = $2 then s.hi end)), 9223372036854775807)
	from outbox_leases l
	cross join lateral (select case when l.at > 0 then l.target else l.base end as snap, greatest(l.at, l.hi) as hi) s
	cross join lateral (select min(e.id) as id from pg_snapshot_xip(s.snap) x(t) cross join lateral (
		select id from outbox_events where tx_id >= x.t and tx_id <= x.t order by tx_id, id limit 1) e) late
	cross join lateral (select min(e.id) filter (where e.leased) as id, count(*) as n from (
		select id, ` + openLease + ` as leased from outbox_events e where tx_id >= pg_snapshot_xmax(s.snap) order by tx_id, id limit $2) e) later
	where l.destination = any($1)`

// excludedBoundSQL returns the last start position of the destinations $1, and the content
// types of the oldest events.
const excludedBoundSQL = `
	select coalesce(max(to_id), 0), array(select distinct content_type from (select content_type from outbox_events order by id limit 1000) e)
	from outbox_journal where entry < 0 and destination = any($1)`
