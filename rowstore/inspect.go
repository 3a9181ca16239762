package rowstore

import (
	"context"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/query"
	"github.com/outrider-dev/outrider/rowstore/internal/tablecheck"
	"github.com/outrider-dev/outrider/store"
)

var (
	_ store.PartitionLister = (*Store)(nil)
)

// Status implements store.Inspector. Beyond a cap, the pending count is estimated and the
// other counts are lower bounds.
func (s *Store) Status(ctx context.Context) (store.Status, error) {
	return s.status(ctx, tablecheck.Recent)
}

// QuickStatus implements store.RowStore.
func (s *Store) QuickStatus(ctx context.Context) (store.Status, error) {
	return s.status(ctx, tablecheck.Available)
}

func (s *Store) status(ctx context.Context, f tablecheck.Freshness) (store.Status, error) {
	status, err := s.query.Status(ctx, f)
	status.ClockAdvice = tablecheck.ClockAdvice(s.outbox.Mapping)
	return status, err
}

// List implements store.Inspector. If it had to examine many rows, Next can be set on a page that is not full.
func (s *Store) List(ctx context.Context, p store.ListParams) (store.Page, error) {
	return s.query.List(ctx, p)
}

// Show implements store.Inspector.
func (s *Store) Show(ctx context.Context, id string) ([]store.Detail, error) {
	return s.query.Show(ctx, id)
}

// InspectLeases implements store.SQLStore.
func (s *Store) InspectLeases(ctx context.Context) (store.Status, error) {
	return s.query.InspectLeases(ctx)
}

// Scan implements store.SQLStore. Rows are in the order of the ID column. In an adopted table,
// finding a state or a key is fast only if an index begins with its column.
func (s *Store) Scan(ctx context.Context, p store.ScanParams) (store.ScanPage, error) {
	return s.query.Scan(ctx, p)
}

// CountFailures implements store.SQLStore. Of more than 10,000 FAILED events it counts the
// first and the last 5,000, and marks the counts as estimates: they are lower bounds.
func (s *Store) CountFailures(ctx context.Context, destination string, limit int) ([]store.FailureCount, error) {
	return s.query.CountFailures(ctx, destination, limit)
}

// Diagnose implements store.SQLStore. It measures the payloads of pending rows.
func (s *Store) Diagnose(ctx context.Context) (d store.Diagnosis, failures error) {
	return s.query.Diagnose(ctx)
}

// CheckRowLocks implements store.RowStore. On MySQL, it locks up to 1,000 pending rows
// for one statement, which requires the UPDATE privilege.
func (s *Store) CheckRowLocks(ctx context.Context) ([]store.Finding, error) {
	return s.query.CheckRowLocks(ctx)
}

// LastForeignClaim implements store.RowStore. It requires Table.ClaimedBy.
func (s *Store) LastForeignClaim(ctx context.Context) (store.ForeignClaim, error) {
	return s.query.LastForeignClaim(ctx)
}

// TaskTroubles implements store.TroubleLister.
func (s *Store) TaskTroubles(ctx context.Context) ([]store.TaskTrouble, error) {
	return s.query.TaskTroubles(ctx)
}

// FindRows implements store.SQLStore.
func (s *Store) FindRows(ctx context.Context, ids []string) ([]string, error) {
	return s.query.FindRows(ctx, ids)
}

// BlockingRow implements store.SQLStore.
func (s *Store) BlockingRow(ctx context.Context, destination, key string) (string, error) {
	return s.query.BlockingRow(ctx, destination, key)
}

// RegisteredName returns the destination that the first relay or call of Tasks registered for
// the table, or "" if there was none.
func (s *Store) RegisteredName(ctx context.Context) (name string, err error) {
	return s.query.RegisteredName(ctx)
}

// DiscardWrites describes what discarding an event or task changes in the application's table. It
// is empty for Outrider's own tables, and if the table is not changed.
func (s *Store) DiscardWrites() string { return s.query.DiscardWrites() }

// CheckDiscard implements store.RowStore. A table with a status column needs
// Status.Discarded or asPublished, unless delivered rows are deleted.
func (s *Store) CheckDiscard(asPublished bool) error { return s.outbox.CheckDiscard(asPublished) }

// DeletesDelivered reports whether rows are deleted on delivery, which leaves no delivery record.
func (s *Store) DeletesDelivered() bool { return s.outbox.Delivered == mapping.ByDelete }

// HasPayloads reports whether the mapping has a payload.
func (s *Store) HasPayloads() bool { return s.outbox.Payload != "" }

// DeliveryRecords implements store.SQLStore.
func (s *Store) DeliveryRecords(ctx context.Context, entries []store.Entry) ([][]store.DeliveryRecord, error) {
	ctx, cancel := context.WithTimeout(ctx, query.Timeout)
	defer cancel()
	records, err := s.records.Read(ctx, entries)
	if err != nil {
		return nil, fmt.Errorf("rowstore: %w", s.outbox.DB.Explain(err))
	}
	return records, nil
}

// ListPartitions implements store.PartitionLister for ranges of Table.CreatedAt.
func (s *Store) ListPartitions(ctx context.Context) (list []store.Partition, err error) {
	ctx, cancel := context.WithTimeout(ctx, query.Timeout)
	defer cancel()
	return s.partition.List(ctx)
}

// PartitionsEnd returns the time from which new rows need a partition that does not exist,
// regardless of who creates the partitions. A DEFAULT or MAXVALUE partition does not count. The
// time is zero unless the table is partitioned by ranges of Table.CreatedAt.
func (s *Store) PartitionsEnd(ctx context.Context) (time.Time, error) { return s.partition.End(ctx) }
