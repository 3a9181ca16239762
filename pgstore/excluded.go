package pgstore

import (
	"context"

	"github.com/outrider-dev/outrider/store"
)

// A destination that starts after existing events has one journal entry of kind
// "start". The journal needs no new privilege and exists in every schema version.
// The entry number is negative, so the primary key finds it and trimming omits it.
//
// to_id is the highest event id at the start. receipts has two strings: the
// snapshot at the start, and a multirange of ids that are not excluded although a
// rebase has made them visible in that snapshot.

// recordStartSQL copies the start position from the new lease of destination $1.
const recordStartSQL = `
	insert into outbox_journal (entry, destination, lease, lanes, epoch, relay, kind, from_id, to_id, records, published, receipts)
	overriding system value
	select -lease, destination, lease, 0, 0, '', 'start', 0, hi, 0, 0, json_build_array(base::text, '{}')
	from outbox_leases where destination = $1 and hi > 0`

// beforeStart is the condition that the event e precedes the start entry j. The
// view outbox_state repeats it.
const beforeStart = `e.id <= j.to_id and pg_visible_in_snapshot(e.tx_id, (j.receipts->>0)::pg_snapshot)
	and not e.id <@ (j.receipts->>1)::int8multirange`

// shownState is the state of the row s of outbox_state. In schema version 1 the
// view itself does not report excluded events.
const shownState = `case when s.state = 'PUBLISHED' and (
		select bool_or((select ` + beforeStart + ` from outbox_events e where e.id = s.id))
		from outbox_journal j where j.entry < 0 and j.destination = s.destination)
	then 'EXCLUDED' else s.state end`

// rebaseStartSQL preserves the set of excluded events. It has to run before
// their transaction ids are rewritten.
const rebaseStartSQL = `
	update outbox_journal j set receipts = json_build_array(
		format('%1$s:%1$s:', pg_current_xact_id()::text::bigint + 1),
		(select coalesce(range_agg(int8range(e.id - 1, e.id, '(]')), '{}')::text
		 from outbox_events e where e.id <= j.to_id and not (` + beforeStart + `)))
	where j.entry < 0`

func (v view) countExcluded(ctx context.Context, destination string) (store.Count, error) {
	var n int64
	err := v.q.QueryRow(ctx, `
		select count(*) from outbox_journal j cross join lateral (
			select from outbox_events e where `+beforeStart+` order by e.id limit $2) x
		where j.entry < 0 and j.destination = $1`, destination, countCap+1).Scan(&n)
	return capped(n), err
}
