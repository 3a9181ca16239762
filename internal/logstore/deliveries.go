package logstore

import (
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider/internal/deliverylog"
	"github.com/outrider-dev/outrider/internal/override"
	"github.com/outrider-dev/outrider/store"
)

var _ store.DeliveryRecorder = (*Store)(nil)

func (s *Store) readConn(ctx context.Context, each func(override.Row) error, query string, args ...any) error {
	return s.query(ctx, func(r *sql.Rows) (bool, error) { return true, each(r) }, query, args...)
}

func (s *Store) writeConn(ctx context.Context, _ func(override.Row) error, query string, args ...any) error {
	return s.writeUnlocked(ctx, func(t *tx) error {
		_, err := t.exec(query, args...)
		return err
	})
}

// DeliveryRecords implements store.DeliveryRecorder.
func (s *Store) DeliveryRecords(ctx context.Context, entries []store.Entry) ([][]store.DeliveryRecord, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	records, err := s.deliveryLog.Read(ctx, s.readConn, entries)
	if err != nil {
		return nil, s.errorf("%w", err)
	}
	return records, nil
}

// TrimDeliveryRecords implements store.DeliveryRecorder.
func (s *Store) TrimDeliveryRecords(ctx context.Context) error {
	if err := s.deliveryLog.Trim(ctx, deliverylog.Trimmer{Read: s.readConn, Write: s.writeConn}); err != nil {
		return s.errorf("%w", err)
	}
	return nil
}
