package logstore

import (
	"context"
	"database/sql"

	"github.com/outrider-dev/outrider/internal/storekit/deliverylog"
	"github.com/outrider-dev/outrider/internal/storekit/override"
	"github.com/outrider-dev/outrider/store"
)

func (s *Store) readConn(ctx context.Context, each func(override.Row) error, query string, args ...any) error {
	return s.query(ctx, func(r *sql.Rows) (bool, error) { return true, each(r) }, query, args...)
}

func (s *Store) writeConn(ctx context.Context, _ func(override.Row) error, query string, args ...any) error {
	return s.writeUnlocked(ctx, func(t *tx) error {
		_, err := t.exec(query, args...)
		return err
	})
}

// DeliveryRecords implements store.SQLStore.
func (s *Store) DeliveryRecords(ctx context.Context, entries []store.Entry) ([][]store.DeliveryRecord, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	records, err := s.readDeliveryRecords(ctx, entries)
	if err != nil {
		return nil, s.errorf("%w", err)
	}
	return records, nil
}

// readDeliveryRecords attributes the records that the row layout wrote to the converted destination.
func (s *Store) readDeliveryRecords(ctx context.Context, entries []store.Entry) ([][]store.DeliveryRecord, error) {
	order, err := readOrdering(ctx, s.database)
	if err != nil {
		return nil, err
	}
	return s.deliveryLog.ReadConverted(ctx, s.readConn, entries, order.converted())
}

// TrimDeliveryRecords implements store.SQLStore.
func (s *Store) TrimDeliveryRecords(ctx context.Context) error {
	if err := s.deliveryLog.Trim(ctx, s.deliveryTrimmer()); err != nil {
		return s.errorf("%w", err)
	}
	return nil
}

func (s *Store) deliveryTrimmer() deliverylog.Trimmer {
	return deliverylog.Trimmer{Read: s.readConn, Write: s.writeConn}
}
