package pgstore

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb/pgschema"
)

// restoredError reports that the stored positions are invalid until a rebase.
type restoredError struct{ error }

// checkSource verifies that the stored positions belong to this cluster, and that its IDs have not
// gone backward. It reads the sequence, because a row can have any explicit ID. With record, it
// stores the cluster's identity if there is none; an operator's role may not be allowed to.
func (v view) checkSource(ctx context.Context, record bool) error {
	// The stored values are read first, because other relays raise them concurrently.
	var seenSystem string
	var seenXid, seenID uint64
	err := v.q.QueryRow(ctx, `
		select system_identifier, seen_xid, seen_id from outbox_source`).Scan(&seenSystem, &seenXid, &seenID)
	first := errors.Is(err, pgx.ErrNoRows)
	if err != nil && !first {
		return Explain(fmt.Errorf("pgstore: outbox_source: %w", err))
	}
	var system string
	var xid, lastID uint64
	err = v.q.QueryRow(ctx, `
		select (select system_identifier::text from pg_control_system()),
		       pg_snapshot_xmax(pg_current_snapshot()),
		       (select last_value from outbox_events_id_seq)`).Scan(&system, &xid, &lastID)
	if err != nil {
		return Explain(fmt.Errorf("pgstore: read the cluster identity: %w", err))
	}
	if first && !record {
		return nil
	}
	if first {
		if _, err := v.q.Exec(ctx, `
			insert into outbox_source (system_identifier, seen_xid, seen_id) values ($1, $2::xid8, $3)
			on conflict (only_row) do nothing`, system, xid, lastID); err != nil {
			return Explain(fmt.Errorf("pgstore: outbox_source: %w", err))
		}
		return nil
	}
	const rebase = "delivery is paused until the positions are rebased: stop all relays, review the pending events with `outrider rebase --dry-run`, then run `outrider rebase`"
	switch {
	case system != seenSystem:
		return outrider.WithHint(restoredError{fmt.Errorf("pgstore: the database was restored or copied: this is cluster %s, but the stored positions belong to another cluster (%s)", system, seenSystem)},
			fmt.Sprintf("%s. Only after pg_upgrade, run this instead: update %s set system_identifier = '%s'", rebase, pgschema.Qualify(v.cfg.Schema, "outbox_source"), system))
	case xid < seenXid:
		return outrider.WithHint(restoredError{fmt.Errorf("pgstore: the database was restored: its transaction ids went backward from %d to %d", seenXid, xid)},
			rebase)
	case lastID < seenID:
		return outrider.WithHint(fmt.Errorf("pgstore: the sequence outbox_events_id_seq went backward from %d to %d: new events would sort before old ones", seenID, lastID),
			fmt.Sprintf("advance the sequence: select setval('%s', %d)", strings.ReplaceAll(pgschema.Qualify(v.cfg.Schema, "outbox_events_id_seq"), "'", "''"), seenID))
	}
	return nil
}

// checkConnection refuses a connection at its first use by a relay if the address now leads to a copy of the
// cluster, in which transaction IDs have another meaning.
func (db *database) checkConnection(ctx context.Context, conn *pgx.Conn) error {
	const key = "checked for"
	data := conn.PgConn().CustomData()
	if !db.joined.Load() || data[key] == db {
		return nil
	}
	err := view{db, conn}.checkSource(ctx, false)
	if err == nil {
		data[key] = db
	}
	return err
}

// raiseSeenSQL records the current IDs. Without new events it writes rarely, because each write uses a transaction ID itself.
const raiseSeenSQL = `
	with now as materialized (
		select pg_snapshot_xmax(pg_current_snapshot()) as xid, (select last_value from outbox_events_id_seq) as id)
	update outbox_source set seen_xid = now.xid, seen_id = now.id from now
	where now.id >= seen_id and now.xid >= seen_xid
	  and (now.id > seen_id or now.xid::text::bigint > seen_xid::text::bigint + 100000)`

// serverRun returns a number that changes with each crash of the server.
func serverRun(ctx context.Context, conn *pgx.Conn) (run int64, err error) {
	_, err = conn.Exec(ctx, `insert into outbox_server (run) select $1 where not exists (select from outbox_server)
		on conflict (only_row) do nothing`, randomLock())
	if err == nil {
		err = conn.QueryRow(ctx, `select run from outbox_server`).Scan(&run)
	}
	return run, err
}

// serverSQL returns a value that also changes with a clean restart.
const serverSQL = `select run || ' ' || extract(epoch from pg_postmaster_start_time()) from outbox_server`

// sameRun returns the condition that the server has not crashed since serverRun returned arg.
func sameRun(arg string) string { return `exists (select from outbox_server where run = ` + arg + `)` }
