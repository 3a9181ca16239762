package pgstore

import (
	"context"

	"github.com/outrider-dev/outrider/internal/storekit/expiry"
	"github.com/outrider-dev/outrider/store"
)

// A destination that starts after existing events has one journal entry of kind
// "start". The journal needs no new privilege.
// The entry number is negative, so the primary key finds it and trimming omits it.
//
// to_id is the highest event id at the start. receipts has two strings: the
// snapshot at the start, and a multirange of ids that are not excluded although they
// are visible in that snapshot, because of a rebase or a replay.

// recordStartSQL copies the start position from the new lease of destination $1.
const recordStartSQL = `
	insert into outbox_journal (entry, destination, lease, lanes, epoch, relay, kind, from_id, to_id, records, published, receipts)
	overriding system value
	select -lease, destination, lease, 0, 0, '', 'start', 0, hi, 0, 0, json_build_array(base::text, '{}')
	from outbox_leases where destination = $1 and hi > 0`

// starts is a common table expression that parses each start entry once.
const starts = `j as materialized (
	select entry, destination, to_id, settled_at, (receipts->>0)::pg_snapshot as snap, (receipts->>1)::int8multirange as included
	from outbox_journal where entry < 0)`

// beforeStart is the condition that the event e precedes the row j of starts. The
// view outbox_state repeats it.
const beforeStart = `e.id <= j.to_id and pg_visible_in_snapshot(e.tx_id, j.snap) and not e.id <@ j.included`

// includeSQL ends the exclusion of the events $2 from destination $1. It replaces the
// entry, because relays have no UPDATE privilege on the journal.
const includeSQL = `
	with previous as (delete from outbox_journal where entry < 0 and destination = $1 returning *)
	insert into outbox_journal (entry, destination, lease, lanes, epoch, relay, kind, from_id, to_id, records, published, settled_at, receipts)
	overriding system value
	select entry, destination, lease, lanes, epoch, relay, kind, from_id, to_id, records, published, settled_at,
		json_build_array(receipts->>0,
			((receipts->>1)::int8multirange + (select range_agg(int8range(n, n, '[]')) from unnest($2::bigint[]) n))::text)
	from previous`

// rebaseStartSQL preserves the set of excluded events. It has to run before
// their transaction ids are rewritten.
const rebaseStartSQL = `
	with ` + starts + `
	update outbox_journal saved set receipts = json_build_array(
		format('%1$s:%1$s:', pg_current_xact_id()::text::bigint + 1),
		(select coalesce(range_agg(int8range(e.id - 1, e.id, '(]')), '{}')::text
		 from outbox_events e where e.id <= j.to_id and not (` + beforeStart + `)))
	from j where saved.entry = j.entry`

func (v view) countExcluded(ctx context.Context, destination string) (store.Count, error) {
	var n int64
	err := v.q.QueryRow(ctx, `
		with `+starts+`
		select count(*) from j cross join lateral (
			select from outbox_events e where `+beforeStart+` and `+expiry.OriginalSQL+` order by e.id limit $2) x
		where j.destination = $1`, destination, countCap+1).Scan(&n)
	return capped(n), err
}
