package pgstore

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// lastEventID returns the last id that was assigned to an event. Logical
// replication does not copy sequences, so the tables decide if the sequence is
// behind them. Otherwise they do not: an id chosen by hand may be far ahead.
func lastEventID(ctx context.Context, tx pgx.Tx) (id int64, behind bool, err error) {
	var highest int64
	err = tx.QueryRow(ctx, `
		select last_value,
		       last_value < seen_id or exists (select from outbox_events e where e.id = last_value + is_called::int),
		       greatest(seen_id, (select max(id) from outbox_events), (select max(greatest(hi, top)) from outbox_leases))
		from outbox_events_id_seq, outbox_source`).Scan(&id, &behind, &highest)
	if behind {
		id = highest
	}
	return id, behind, err
}

// advanceIdentitiesSQL moves the sequences of leases and journal past the
// replicated rows. A start entry has the negated id of a lease that may be gone.
const advanceIdentitiesSQL = `
	select setval(name, greatest(nextval(name), used)) from (values
		(pg_get_serial_sequence('outbox_leases', 'lease'), greatest((select max(lease) from outbox_leases), (select -min(entry) from outbox_journal))),
		(pg_get_serial_sequence('outbox_journal', 'entry'), (select max(entry) from outbox_journal))) s(name, used)`
