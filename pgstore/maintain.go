package pgstore

import (
	"context"
	"fmt"
	"time"
)

// Maintain implements store.Maintainer. It records the cluster's current IDs, removes obsolete
// rows, and creates the next partition.
func (s *Store) Maintain(ctx context.Context) error {
	if err := (maintenance{s.database}).run(ctx); err != nil {
		return err
	}
	if err := (partitioner{s.database}).makeAhead(ctx); err != nil {
		return err
	}
	if err := s.TrimDeliveryRecords(ctx); err != nil {
		return err
	}
	return s.view().checkLocal(ctx) // the table can be distributed while relays run
}

// maintenance keeps the relays' own tables current and small.
type maintenance struct{ *database }

func (m maintenance) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for _, step := range []func(context.Context) error{m.recordIDs, m.trimJournal, m.deleteCrashedRelays, m.compact} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// recordIDs stores the IDs by which checkSource detects a restore.
func (m maintenance) recordIDs(ctx context.Context) error {
	tag, err := m.pool.Exec(ctx, raiseSeenSQL)
	if err != nil {
		return Explain(fmt.Errorf("pgstore: outbox_source: %w", err))
	}
	if tag.RowsAffected() == 0 {
		return m.view().checkSource(ctx, true)
	}
	return nil
}

const trimJournalSQL = `
	delete from outbox_journal where entry = any(array(
		select entry from (select entry, settled_at from outbox_journal where entry > 0 order by entry limit $2) j
		where settled_at < clock_timestamp() - $1 * interval '1 second'))`

// trimJournal deletes expired entries. Its limit exceeds what relays can write between two runs.
func (m maintenance) trimJournal(ctx context.Context) error {
	_, err := m.pool.Exec(ctx, trimJournalSQL, m.cfg.JournalRetention.Seconds(), 50_000)
	if err != nil {
		return Explain(fmt.Errorf("pgstore: trim the journal: %w", err))
	}
	return nil
}

// deleteCrashedRelays removes expired relays that have no lock and no lease, because each renewal tests the lock of every row.
func (m maintenance) deleteCrashedRelays(ctx context.Context) error {
	_, err := m.pool.Exec(ctx, `
		with expired as materialized (
			select lock from outbox_relays r where expires_at < clock_timestamp()
			and not exists (select from outbox_leases where owner_lock = r.lock)),
		dead as materialized (select lock from expired where pg_try_advisory_xact_lock_shared(lock))
		delete from outbox_relays where lock in (select lock from dead)`)
	if err != nil {
		return Explain(fmt.Errorf("pgstore: outbox_relays: %w", err))
	}
	return nil
}
