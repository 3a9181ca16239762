package capture

import (
	"context"
	"time"
)

// Slot describes a PostgreSQL replication slot.
type Slot struct {
	Name           string
	Exists, Active bool
	// Foreign reports a slot of another database or output plugin.
	Foreign bool
	// Failover reports that standbys can synchronize the slot.
	Failover      bool
	Confirmed     int64
	RetainedBytes int64
	// HeadroomBytes is the WAL that can be written before the slot may be invalidated. nil: unlimited.
	HeadroomBytes *int64

	invalidated bool
	walEnd      int64
	readAt      time.Time
}

// ReadSlot also succeeds if the slot does not exist.
func (db DB) ReadSlot(ctx context.Context, name string) (Slot, error) {
	s := Slot{Name: name}
	// to_jsonb reads the columns that older servers lack.
	err := db.QueryRowContext(ctx, `
		select s.slot_name is not null, s.active is true,
			s.slot_name is not null and (s.database = current_database() and s.plugin = 'pgoutput') is not true,
			(pg_catalog.to_jsonb(s)->>'failover' = 'true') is true,
			(s.wal_status = 'lost' or pg_catalog.to_jsonb(s)->>'invalidation_reason' is not null) is true,
			coalesce(s.confirmed_flush_lsn - '0/0', 0)::bigint, greatest(wal.lsn - s.restart_lsn, 0)::bigint, s.safe_wal_size,
			(wal.lsn - '0/0')::bigint, clock_timestamp()
		from (select case when pg_is_in_recovery() then pg_last_wal_replay_lsn() else pg_current_wal_lsn() end as lsn) wal
		left join pg_replication_slots s on s.slot_name = $1`, name).
		Scan(&s.Exists, &s.Active, &s.Foreign, &s.Failover, &s.invalidated, &s.Confirmed, &s.RetainedBytes, &s.HeadroomBytes, &s.walEnd, &s.readAt)
	return s, err
}

// Problem returns why the slot cannot supply the changes after a checkpoint, or "".
func (s Slot) Problem(checkpoint int64) string {
	subject := "replication slot " + s.Name
	switch {
	case !s.Exists:
		return subject + " does not exist"
	case s.Foreign:
		return subject + " belongs to another database, or does not use pgoutput"
	case s.invalidated:
		return subject + " was invalidated by the server"
	case s.Confirmed > checkpoint:
		return subject + " is ahead of the checkpoint; it was recreated, or read by another program"
	}
	return ""
}
