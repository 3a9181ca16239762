package sqlitestore

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/outrider-dev/outrider/internal/deliverylog"
	"github.com/outrider-dev/outrider/internal/override"
	"github.com/outrider-dev/outrider/store"
)

var _ store.DeliveryRecorder = (*Stream)(nil)

func (s *Stream) readConn(ctx context.Context, each func(override.Row) error, query string, args ...any) error {
	return s.query(ctx, func(r *sql.Rows) (bool, error) { return true, each(r) }, query, args...)
}

func (s *Stream) writeConn(ctx context.Context, _ func(override.Row) error, query string, args ...any) error {
	return s.write(ctx, s.writer, func(t *tx) error {
		_, err := t.exec(query, args...)
		return err
	})
}

// putDeliveries writes one record per statement, because each distinct statement stays prepared.
func (l *lease) putDeliveries(t *tx, records []deliverylog.Record) error {
	by := deliverylog.Settler{Destination: l.Destination, Relay: l.ses.params.Relay, Now: `?`}
	exec := func(query string, args ...any) (int64, error) { return t.exec(query, append(args, t.now)...) }
	for i := range records {
		if err := l.ses.st.deliveryLog.Insert(by, records[i:i+1], exec); err != nil {
			return err
		}
	}
	return nil
}

// DeliveryRecords implements store.DeliveryRecorder.
func (s *Stream) DeliveryRecords(ctx context.Context, entries []store.Entry) ([][]store.DeliveryRecord, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	records, err := s.deliveryLog.Read(ctx, s.readConn, entries)
	if err != nil {
		return nil, fmt.Errorf("sqlitestore: %w", explain(err))
	}
	return records, nil
}

// TrimDeliveryRecords implements store.DeliveryRecorder.
func (s *Stream) TrimDeliveryRecords(ctx context.Context) error {
	if err := s.deliveryLog.Trim(ctx, deliverylog.Trimmer{Read: s.readConn, Write: s.writeConn}); err != nil {
		return fmt.Errorf("sqlitestore: %w", explain(err))
	}
	return nil
}
