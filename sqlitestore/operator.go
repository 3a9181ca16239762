package sqlitestore

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/store"
)

var (
	_ store.Historian = (*Stream)(nil)
	_ store.Retirer   = (*Stream)(nil)
)

// Apply implements store.SQLStore.
func (s *Stream) Apply(ctx context.Context, p store.ApplyParams, record store.ApplyFunc) ([]string, error) {
	return s.engine.Apply(ctx, p, record)
}

// FindRows implements store.SQLStore.
func (s *Stream) FindRows(ctx context.Context, ids []string) ([]string, error) {
	return s.engine.FindRows(ctx, ids)
}

// BlockingRow implements store.SQLStore.
func (s *Stream) BlockingRow(ctx context.Context, destination, key string) (string, error) {
	return s.engine.BlockingRow(ctx, destination, key)
}

// DeliveryRecords implements store.SQLStore.
func (s *Stream) DeliveryRecords(ctx context.Context, entries []store.Entry) ([][]store.DeliveryRecord, error) {
	return s.engine.DeliveryRecords(ctx, entries)
}

// TrimDeliveryRecords implements store.SQLStore.
func (s *Stream) TrimDeliveryRecords(ctx context.Context) error {
	return s.engine.TrimDeliveryRecords(ctx)
}

// Diagnose implements store.SQLStore. Like Status, it records a sequence that went backward.
func (s *Stream) Diagnose(ctx context.Context) (store.Diagnosis, error) {
	return s.engine.Diagnose(ctx)
}

// CountFailures implements store.SQLStore. The counts are exact.
func (s *Stream) CountFailures(ctx context.Context, destination string, limit int) ([]store.FailureCount, error) {
	return s.engine.CountFailures(ctx, destination, limit)
}

// History implements store.Historian. In a long journal it examines only the newest
// entries and those near the event's creation, availability and last failures.
func (s *Stream) History(ctx context.Context, row string) ([]store.SettledBatch, error) {
	return s.engine.History(ctx, row)
}

// List implements store.Inspector. It examines a bounded number of rows, so Next can be set on a
// page that is not full.
func (s *Stream) List(ctx context.Context, p store.ListParams) (store.Page, error) {
	return s.engine.List(ctx, p)
}

// Show implements store.Inspector.
func (s *Stream) Show(ctx context.Context, id string) ([]store.Detail, error) {
	return s.engine.Show(ctx, id)
}

// Retry implements store.Operator.
func (s *Stream) Retry(ctx context.Context, target store.Target) (int, error) {
	return s.engine.Retry(ctx, target)
}

// Skip implements store.Operator.
func (s *Stream) Skip(ctx context.Context, target store.Target) (int, error) {
	return s.engine.Skip(ctx, target)
}

// Reinsert implements store.SQLStore. It also returns "" for an erased event.
func (s *Stream) Reinsert(ctx context.Context, destination string, events []store.Retained, overrides map[string]store.Override, record store.ApplyFunc) ([]string, error) {
	return s.engine.Reinsert(ctx, destination, events, overrides, record)
}

// Segments implements store.SQLStore. It fails if the row IDs went backward, which makes undelivered
// events appear published.
func (s *Stream) Segments(ctx context.Context, p store.SegmentParams) (store.SegmentPage, error) {
	return s.engine.Segments(ctx, p)
}

// ReadSegment implements store.SQLStore.
func (s *Stream) ReadSegment(ctx context.Context, seg store.Segment, yield func(store.Retained) error) error {
	return s.engine.ReadSegment(ctx, seg, yield)
}

// Drop implements store.SQLStore.
func (s *Stream) Drop(ctx context.Context, seg store.Segment, record store.TxFunc) error {
	return s.engine.Drop(ctx, seg, record)
}

// ErasePayloads implements store.SQLStore.
func (s *Stream) ErasePayloads(ctx context.Context, seg store.Segment, record store.TxFunc) error {
	return s.engine.ErasePayloads(ctx, seg, record)
}

// ReplicationLag implements store.SQLStore. SQLite has no replicas.
func (s *Stream) ReplicationLag(context.Context) (time.Duration, error) { return 0, nil }

// Trim implements store.SQLStore. It keeps the destinations' start positions.
func (s *Stream) Trim(ctx context.Context, keep time.Duration, limit int) (int64, error) {
	return s.engine.Trim(ctx, keep, limit)
}

// Retire implements store.Retirer. The former owner of an expired lease is fenced.
func (s *Stream) Retire(ctx context.Context, destination string, dry bool) (store.RetireReport, error) {
	return s.engine.Retire(ctx, destination, dry)
}

// Scan implements store.SQLStore.
func (s *Stream) Scan(ctx context.Context, p store.ScanParams) (store.ScanPage, error) {
	return s.engine.Scan(ctx, p)
}

// Status implements store.Inspector. A count that exceeds its cap is marked as an estimate.
func (s *Stream) Status(ctx context.Context) (store.Status, error) {
	return s.engine.Status(ctx)
}

// InspectLeases implements store.SQLStore.
func (s *Stream) InspectLeases(ctx context.Context) (store.Status, error) {
	return s.engine.InspectLeases(ctx)
}
