package pgcdc

import (
	"context"

	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/store"
)

// Diagnose reports server settings that put an installed log capture at risk.
func Diagnose(ctx context.Context, p *capture.Plan, slot capture.Slot) (findings []store.Finding, err error) {
	var unlimited, hasStandby, waitsForStandby, anySynchronous, anyoneEmits, publishesOutbox, filtered bool
	err = p.DB.QueryRowContext(ctx, `select current_setting('max_slot_wal_keep_size') = '-1',
		exists (select from pg_replication_slots where slot_type = 'physical')
			or exists (select from pg_stat_replication r join pg_stat_activity a using (pid) where a.datid is null),
		coalesce(current_setting('synchronized_standby_slots', true), '') <> '',
		current_setting('synchronous_standby_names') like '%*%',
		exists (select from pg_proc where proname = 'pg_logical_emit_message' and has_function_privilege('public', oid, 'execute')),
		exists (select from pg_publication_tables where pubname = $1 and tablename = 'outbox_leases'),
		exists (select from pg_publication_tables t where pubname = $1 and schemaname = $2 and tablename = $3
			and pg_catalog.to_jsonb(t)->>'rowfilter' is not null)`, p.Publication, p.Schema, p.Table).
		Scan(&unlimited, &hasStandby, &waitsForStandby, &anySynchronous, &anyoneEmits, &publishesOutbox, &filtered)
	add := func(applies bool, code, message, fix string) {
		if applies {
			findings = append(findings, store.Finding{Code: code, Message: message, Fix: fix})
		}
	}
	add(unlimited, "capture-wal-unlimited", "while no relay runs, slot "+p.Slot+" retains WAL until the disk is full",
		"alert on retained WAL, or set max_slot_wal_keep_size; a slot that exceeds it is lost")
	add(hasStandby && (!slot.Failover || !waitsForStandby), "capture-no-failover", "the server has a standby, but slot "+p.Slot+" may not survive its promotion",
		"on PostgreSQL 17 or later, set synchronized_standby_slots here and sync_replication_slots on the standby; otherwise use capture: trigger")
	add(anySynchronous, "capture-synchronous", "synchronous_standby_names contains *, so commits can wait for the relay as if it were a standby",
		"list the standbys by name in synchronous_standby_names")
	add(anyoneEmits && len(p.MessagePrefixes) > 0, "capture-messages-public", "any role that can connect can emit a message that becomes an event",
		"revoke EXECUTE on both pg_logical_emit_message functions from PUBLIC, and grant it to the application's role")
	add(publishesOutbox, "capture-publication-wide", "publication "+p.Publication+" includes the outbox's own tables, so each event is decoded twice",
		"if capture is too slow, use a publication that has only the captured table")
	add(filtered, "capture-publication-filter", "publication "+p.Publication+" has a row filter, so some inserts are not captured",
		"unless that is intended, remove the WHERE clause with ALTER PUBLICATION")
	return findings, err
}
