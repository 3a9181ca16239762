package pgstore

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

const adviceReplicaIdentity = "in schema version 1 the replica identity of outbox_leases has a generated column, which halts subscriptions and, " +
	"on PostgreSQL 18, relays; upgrade all relays, migrate subscribers first, then run: outrider migrate up"

// publicationWarnings reports a publication of outbox_leases in schema version 1.
func (v view) publicationWarnings(ctx context.Context) ([]string, error) {
	var name *string
	err := v.q.QueryRow(ctx, `
		select min(pubname::text) from pg_publication p join pg_publication_tables t using (pubname)
		where (p.pubupdate or p.pubdelete) and t.tablename = 'outbox_leases'
		  and t.schemaname = (select n.nspname from pg_class c join pg_namespace n on n.oid = c.relnamespace where c.oid = 'outbox_leases'::regclass)
		  and exists (select from pg_attribute where attrelid = 'outbox_leases'::regclass and attname = 'gen' and attgenerated <> '')`).Scan(&name)
	if err != nil || name == nil {
		return nil, err
	}
	return []string{fmt.Sprintf("publication %q includes outbox_leases: %s", *name, adviceReplicaIdentity)}, nil
}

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
