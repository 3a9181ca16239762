package sqlitestore

import (
	"context"

	"github.com/outrider-dev/outrider/store"
)

// A destination that starts after existing events has one journal entry of kind
// "start", whose to_id is the last excluded id. The journal exists in every schema
// version. The entry number is negative, so that the primary key finds it.

// recordStartSQL copies the start position from the lease that the preceding
// statement inserted, if it inserted one.
const recordStartSQL = `
	insert into outbox_journal (entry, destination, lease, lanes, epoch, relay, kind, from_id, to_id, records, published)
	select -lease, destination, lease, 0, 0, '', 'start', 0, base, 0, 0
	from outbox_leases where destination = ? and base > 0 and changes() > 0`

// startOfLease is the last excluded id for a row of outbox_leases, or 0.
const startOfLease = `(select coalesce(max(j.to_id), 0) from outbox_journal j where j.entry between -9223372036854775807 and -1 and j.destination = outbox_leases.destination)`

func (v *view) countExcluded(ctx context.Context, d *viewDest) (store.Count, error) {
	var n int64
	err := v.s.row(ctx, []any{&n}, `select count(*) from (select 1 from outbox_events where id > 0 and id <= ? limit ?)`, d.start, countCap+1)
	return store.Count{N: min(n, countCap), Estimate: n > countCap}, err
}
