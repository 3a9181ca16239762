package rowstore

import (
	"context"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// Segments implements store.SQLStore. Events are always listed as rows. A partition of a table
// that is partitioned by time is listed once it has expired and is empty.
func (s *Store) Segments(ctx context.Context, p store.SegmentParams) (page store.SegmentPage, err error) {
	return s.retainer.Segments(ctx, p)
}

// ReadSegment implements store.SQLStore. Retained.Columns has every column except the payload,
// whether it is mapped or not. No connection is in use while yield runs.
func (s *Store) ReadSegment(ctx context.Context, segment store.Segment, yield func(store.Retained) error) error {
	return s.retainer.ReadSegment(ctx, segment, yield)
}

// Drop implements store.SQLStore.
func (s *Store) Drop(ctx context.Context, segment store.Segment, record store.TxFunc) error {
	return s.retainer.Drop(ctx, segment, record)
}

// ErasePayloads implements store.SQLStore. A payload column that is NOT NULL becomes empty, or {}
// if its type is JSON.
func (s *Store) ErasePayloads(ctx context.Context, segment store.Segment, record store.TxFunc) error {
	return s.retainer.ErasePayloads(ctx, segment, record)
}

// Reinsert implements store.SQLStore. A row gets its archived ID and columns back, because the
// event ID can derive from them. An event that was archived after its payload was erased is omitted.
func (s *Store) Reinsert(ctx context.Context, destination string, events []store.Retained, overrides map[string]store.Override, record store.ApplyFunc) (rows []string, err error) {
	return s.retainer.Reinsert(ctx, destination, events, overrides, record)
}

// Trim implements store.SQLStore. There is no journal, so it only creates the partitions that a
// table partitioned by ranges of Table.CreatedAt lacks. It logs why it leaves a table unchanged.
func (s *Store) Trim(ctx context.Context, keep time.Duration, limit int) (int64, error) {
	return s.retainer.Trim(ctx, keep, limit)
}

// TrimDeliveryRecords implements store.SQLStore.
func (s *Store) TrimDeliveryRecords(ctx context.Context) error {
	if !s.records.Kept() {
		return nil
	}
	// Rows hidden by row security must not be mistaken for deleted rows.
	err := s.security.Check(ctx)
	if err == nil {
		err = s.records.Trim(ctx)
	}
	if err != nil {
		return fmt.Errorf("rowstore: %w", s.outbox.DB.Explain(err))
	}
	return nil
}

// ReplicationLag implements store.SQLStore. Only PostgreSQL reports the lag of its replicas,
// and only to members of pg_read_all_stats.
func (s *Store) ReplicationLag(ctx context.Context) (time.Duration, error) {
	return s.retainer.ReplicationLag(ctx)
}
